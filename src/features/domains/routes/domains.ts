import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { textOf } from "../../../base/http/answer.ts";
import { authorityOf } from "../model/certificate.ts";
import { hostName } from "../../../model/domain.ts";
import { obj, opt, str } from "../../../model/json.ts";
import { listDomains } from "../model/listed_domain.ts";
import { clusterOf } from "../../../model/view.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../../api/backend.ts";
import { answerOfNode } from "../../../api/node_answer.ts";
import { bodyOf } from "../../../api/routes/query.ts";
import { read } from "../../../api/routes/read.ts";

const SettingsBody = obj({
  Email: opt(str),
  Authority: opt(str),
  AuthorityRoot: opt(str),
  DnsHook: opt(str),
  Config: opt(str),
});
const MAX_ANSWER_BYTES = 16 * 1024;
const CertificateBody = obj({ Chain: str, Key: str });

/** Routes under /fleet/domains, for the domain names of services and for their certificates. */
export function domainRoutes(app: Hono, backend: Backend): void {
  const hostOf = (c: Context) => hostName(c.req.param("host") ?? "");

  app.get("/fleet/domains", (c) => read(c, backend, (view) => listDomains(view, Date.now())));
  app.get("/fleet/domains/settings", (c) => read(c, backend, settings));
  app.post("/fleet/domains/settings", async (c) => {
    const changed = await bodyOf(c, SettingsBody, "settings");
    if (changed.Config) await checkConfig(backend, changed.Config, c.req.raw.signal);
    await backend.call("web.update", { settings: changed }, c.req.raw.signal);
    return c.body(null, 200);
  });
  /** The root certificate of the cluster's own authority, for import into browsers. */
  app.get("/fleet/domains/root", async (c) => {
    const { value } = await backend.read((view) => clusterOf(view)?.Web?.RootCert);
    if (value !== undefined) {
      return c.body(value, 200, { "content-type": "application/x-pem-file" });
    }
    throw new FleetError("not-found", "no domain has needed a certificate of the cluster yet");
  });
  app.put("/fleet/domains/:host/certificate", async (c) => {
    const { Chain: chain, Key: key } = await bodyOf(c, CertificateBody, "certificate");
    await backend.call("certificate.bring", { name: hostOf(c), chain, key }, c.req.raw.signal);
    return c.body(null, 200);
  });
  app.delete("/fleet/domains/:host/certificate", async (c) => {
    await backend.call("certificate.remove", { name: hostOf(c) }, c.req.raw.signal);
    return c.body(null, 204);
  });
  app.post("/fleet/domains/:host/retry", async (c) => {
    await backend.call("certificate.retry", { name: hostOf(c) }, c.req.raw.signal);
    return c.body(null, 202);
  });
}

function settings(view: View) {
  const { Web = {} } = clusterOf(view) ?? {};
  const { Email = "", DnsHook = "", Config = "" } = Web;
  return { Email, Authority: authorityOf(Web), DnsHook, Config };
}

/**
 * Asks a node's proxy to validate the user's custom HAProxy configuration.
 * @throws FleetError invalid with HAProxy's reason, conflict if no proxy runs
 */
async function checkConfig(backend: Backend, config: string, signal: AbortSignal): Promise<void> {
  const { value: nodes } = await backend.read((view) => {
    const proxy = clusterOf(view)?.Web?.ServiceID ?? "";
    return [...view.tasksOfService(proxy)].filter(({ Status }) => Status.State === "running")
      .flatMap(({ NodeID }) => NodeID ?? []).sort();
  });
  const [nodeId] = nodes;
  if (nodeId === undefined) {
    throw new FleetError(
      "conflict",
      "no proxy runs that could check this addition: give a service a domain first",
    );
  }
  const path = `proxy-check?${new URLSearchParams({ config })}`;
  const answer = await answerOfNode(backend, { taskId: "", nodeId, path }, signal);
  const { Problem } = JSON.parse(await textOf(answer, MAX_ANSWER_BYTES)) as { Problem?: string };
  if (Problem) throw new FleetError("invalid", `the proxy refuses this addition: ${Problem}`);
}
