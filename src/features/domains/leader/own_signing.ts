import { timeText } from "@/src/model/meta.ts";
import { clusterOf } from "@/src/model/view.ts";
import { renewalMs } from "../core/certificate_plan.ts";
import { uncertifiedManagers } from "../core/dashboard.ts";
import type { LeaderDomainsOptions } from "./tools.ts";
import { assert } from "@/src/base/assert.ts";

/** Signs a certificate for these names with the cluster's root, which the first call creates. */
async function sign(
  { store, clock, tools, perform }: LeaderDomainsOptions,
  [host, ...aliases]: readonly string[],
) {
  const nowMs = clock.now();
  if (!clusterOf(store)?.Web?.RootCert) {
    await perform("web.keep", { root: tools.createRoot(nowMs) });
  }
  const { RootCert: cert, RootKey: key } = clusterOf(store)?.Web ?? {};
  assert(cert && key, "the cluster's root is stored");
  const { untilMs, ...made } = tools.signHost({ cert, key }, host!, nowMs, aliases);
  return { ...made, until: timeText(untilMs), renewAt: timeText(renewalMs(nowMs, untilMs)) };
}

export async function signDomain(options: LeaderDomainsOptions, name: string): Promise<void> {
  await options.perform("certificate.put", {
    name,
    signer: "cluster",
    ...await sign(options, [name]),
  });
}

/** Signs the certificates that managers need for the dashboard. */
export async function signDashboards(options: LeaderDomainsOptions): Promise<void> {
  for (const { nodeId, names } of uncertifiedManagers(options.store, options.clock.now())) {
    const { chain, key, renewAt } = await sign(options, names);
    const certificate = { Names: names, Chain: chain, Key: key, RenewAt: renewAt };
    await options.perform("dashboard.certify", { nodeId, certificate });
  }
}
