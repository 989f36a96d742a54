import { encrypt as loginHash } from "unixcrypt";
import type { Context } from "hono";
import { nodeLink } from "@/src/api/node_answer.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import { defined } from "@/src/base/records.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { authorityOf } from "../model/certificate.ts";
import { domainName, hostName, parseDomain } from "@/src/model/domains/domain.ts";
import { list, obj, opt, str } from "@/src/model/json.ts";
import { listDomains, type ListedDomain, unusedDomains } from "../model/listed_domain.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { Backend } from "@/src/api/backend.ts";
import { looseBoolean, plainText } from "@/src/api/routes/query.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { PROXY_CALLS } from "../model/proxy_calls.ts";
import { DASHBOARD_SERVICE } from "../core/web_assignments.ts";
import { checkConfirmed, watchAccess } from "../enforced_access.handlers.ts";
import { closedPortsRoute, entrancesRoute, servedRoute } from "./served.ts";
import { seenBy, withoutHiddenNames } from "@/src/api/sight/narrowed_view.ts";
import type { Person } from "@/src/model/access/person.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { checkStack } from "@/src/core/access/changes.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { canChange, checkNewLogin, planDomainChange } from "../core/domain_change.ts";
import { DomainRequest } from "../model/domain_change.ts";

const SettingsBody = obj({
  Email: opt(str),
  Authority: opt(str),
  AuthorityRoot: opt(str),
  DnsHook: opt(str),
  Config: opt(str),
  TrustedProxies: opt(list(str)),
});
const CertificateBody = obj({ Chain: str, Key: str });

const hostOf = (c: Context) => hostName(c.req.param("host") ?? "");

/** Routes under /fleet/domains, for the domain names of services and for their certificates. */
export const domainRoutes: readonly Route[] = [
  route("GET /fleet/domains", "List domains", {
    right: "see",
    sight: "route",
    dashboard: "read-only",
    query: { unused: looseBoolean },
    serve: (c, { backend, person, query }) =>
      read(c, backend, (view) => [
        ...ownDomains(view, person),
        ...query.unused ? unusedDomains(view, person) : [],
      ]),
  }),
  /** The client deploys the answer, in the app's file or in the service's labels. */
  route("POST /fleet/domains/plan", "Plan a change of a service's domain", {
    right: "deploy",
    sight: "route",
    dashboard: "operator",
    body: [DomainRequest, "domain"],
    async serve(c, { own, person, body }) {
      const { Login, EndsLogins } = body;
      if (Login) checkNewLogin(Login);
      const withoutNew = EndsLogins ? "" : undefined;
      const logins = Login ? `${Login.Name}:${loginHash(Login.Password)}` : withoutNew;
      return await read(c, own, (view) => {
        const service = view.get(
          "service",
          lookUp(seenBy(view, person), "service", body.ServiceID).ID,
        )!;
        const { Name, Labels } = service.Spec;
        if (person) checkStack(person, Labels?.[STACK_LABEL] ?? "", `the service ${Name}`);
        return planDomainChange(view, service, body, logins);
      });
    },
  }),
  route("DELETE /fleet/domains/:host/protection", "End the protection that no label names", {
    right: "deploy",
    sight: "none",
    dashboard: "operator",
    query: { path: plainText },
    async serve(c, { own, person, query }) {
      const name = domainName(parseDomain(hostOf(c) + (query.path ?? "")));
      const isDeployer = person && person.role !== "administrator";
      const deployer = isDeployer ? defined({ stacks: person.stacks }) : undefined;
      await own.call("domain.unprotect", { name, deployer }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  servedRoute,
  entrancesRoute,
  closedPortsRoute,
  route("GET /fleet/domains/settings", "Show the settings of domains", {
    serve: (c, { backend }) => read(c, backend, settings),
  }),
  route("POST /fleet/domains/settings", "Change the settings of domains", {
    body: [SettingsBody, "settings"],
    async serve(c, { backend, body: changed }) {
      if (changed.Config) await checkConfig(backend, changed.Config, c.req.raw.signal);
      // The trusted proxies decide which visitors have an allowed address.
      const { value: names } = await backend.read(namesWithDomains, c.req.raw.signal);
      const access = await watchAccess(backend, names, c.req.raw.signal);
      await backend.call("web.update", { settings: changed }, c.req.raw.signal);
      await checkConfirmed(access);
      return c.body(null, 200);
    },
  }),
  /** The root certificate of the cluster's own authority, for import into browsers. */
  route("GET /fleet/domains/root", "Get the cluster's root certificate", {
    right: "see",
    sight: "none",
    async serve(c, { backend }) {
      const { value } = await backend.read((view) => clusterOf(view)?.Web?.RootCert);
      if (value !== undefined) {
        return c.body(value, 200, { "content-type": "application/x-pem-file" });
      }
      throw new FleetError("not-found", "no domain has needed a certificate of the cluster yet");
    },
  }),
  route("PUT /fleet/domains/:host/certificate", "Set a domain's certificate", {
    body: [CertificateBody, "certificate"],
    async serve(c, { backend, body: { Chain: chain, Key: key } }) {
      await backend.call("certificate.bring", { name: hostOf(c), chain, key }, c.req.raw.signal);
      return c.body(null, 200);
    },
  }),
  route("DELETE /fleet/domains/:host/certificate", "Remove a domain's certificate", {
    async serve(c, { backend }) {
      await backend.call("certificate.remove", { name: hostOf(c) }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/domains/:host/retry", "Request a certificate again", {
    dashboard: "operator",
    async serve(c, { backend }) {
      await backend.call("certificate.retry", { name: hostOf(c) }, c.req.raw.signal);
      return c.body(null, 202);
    },
  }),
];

/** The state of a domain needs the whole store, because it depends on the cluster's proxy. */
function ownDomains(view: View, person: Person | undefined): ListedDomain[] {
  const all = listDomains(view, Date.now()).map((domain): ListedDomain => {
    const service = view.get("service", domain.ServiceID);
    return service && canChange(view, service, domain.Name)
      ? { ...domain, CanChange: true }
      : domain;
  });
  if (!person?.hideOthers) return all;
  const seen = seenBy(view, person);
  const own = all.filter(({ ServiceID }) => seen.get("service", ServiceID));
  return withoutHiddenNames(own, { view, person });
}

function namesWithDomains(view: View): string[] {
  const services = [...view.all("service")].filter(({ Domains }) => Domains);
  return [DASHBOARD_SERVICE, ...services.map(({ Spec }) => Spec.Name ?? "")];
}

function settings(view: View) {
  const { Web = {} } = clusterOf(view) ?? {};
  const { Email = "", DnsHook = "", Config = "", TrustedProxies } = Web;
  return {
    Email,
    Authority: authorityOf(Web),
    DnsHook,
    Config,
    ...(TrustedProxies ? { TrustedProxies } : {}),
  };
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
  const { Problem } = await callNode(nodeLink(backend), nodeId, PROXY_CALLS["proxy-check"], {
    config,
  }, { signal });
  if (Problem) {
    throw new FleetError("invalid", withCause("the proxy refuses this addition", Problem));
  }
}
