/** Lets a service name its networks by every id that the list of networks shows. */
import { findNetwork, PREDEFINED_NETWORKS } from "../../../core/control/networks.ts";
import type { ShownNetwork } from "../../../model/networks/network.ts";
import type { NetworkAttachmentConfig, ServiceSpec } from "../../../model/services/service_spec.ts";
import type { View } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import type { EngineFetch } from "../../engine_fetch.ts";

const ENGINE_ID = /^[0-9a-f]{1,64}$/;
/** Later targets must be full ids or names, because each lookup reads all networks. */
const MAX_LOOKUPS = 32;

/**
 * Replaces a short id by the full one, and the engine's id of `host` or `bridge` by the name. The
 * managers refuse the targets that remain unknown.
 */
export async function withKnownTargets(
  spec: ServiceSpec,
  backend: Backend,
  engine: EngineFetch,
): Promise<ServiceSpec> {
  const { Networks: outer, TaskTemplate: task } = spec;
  const targets = [...outer ?? [], ...task?.Networks ?? []].map(({ Target = "" }) => Target);
  if (targets.length === 0) return spec;
  const { value: fullIds } = await backend.read((view) => fullIdsOf(view, targets));
  const known = new Map<string, string | undefined>();
  for (const [target, id] of fullIds) known.set(target, id ?? await predefinedName(engine, target));
  const withTarget = (network: NetworkAttachmentConfig): NetworkAttachmentConfig => {
    const Target = known.get(network.Target ?? "");
    return Target === undefined ? network : { ...network, Target };
  };
  return {
    ...spec,
    ...(outer && { Networks: outer.map(withTarget) }),
    ...(task?.Networks && { TaskTemplate: { ...task, Networks: task.Networks.map(withTarget) } }),
  };
}

/** Has a key for each target that is neither a full id nor a name. */
function fullIdsOf(view: View, targets: readonly string[]): Map<string, string | undefined> {
  const unknown = targets
    .filter((target) => !view.get("network", target) && !view.byName("network", target))
    .slice(0, MAX_LOOKUPS);
  return new Map(unknown.map((target) => [target, findNetwork(view, target)?.ID]));
}

async function predefinedName(engine: EngineFetch, id: string): Promise<string | undefined> {
  if (!ENGINE_ID.test(id)) return undefined;
  const response = await engine(`/networks/${id}`, { method: "GET", negotiated: true });
  const { Name } = await response.json() as Partial<ShownNetwork>;
  return PREDEFINED_NETWORKS.find((name) => name === Name);
}
