/** The networks of a clone: an overlay of its own for each network of the original. */
import { compareText } from "../../../base/compare_text.ts";
import { filterValues } from "../../../base/records.ts";
import { type NetworkSpec, OPTION } from "../../../model/networks/network.ts";
import { isExternal } from "../../../model/networks/node_networks.ts";
import type { NetworkAttachmentConfig, ServiceSpec } from "../../../model/services/service_spec.ts";
import { type Clone, ownDataName, SEALED_LABEL } from "../../../model/stacks/clone.ts";
import { followsCompose } from "../../../model/stacks/compose_labels.ts";
import { STACK_LABEL } from "../naming.ts";

/** The options of an attachment that name no address and no driver. */
const KEPT_OPTIONS: readonly string[] = ["interface_name", "priority", "gw_priority"];

/** The name of the clone's network in place of `name`. */
function ownName(clone: Clone, name: string, networks: readonly NetworkSpec[]): string {
  // A compose file knows the engine's network that a stand-in stands for.
  const standIn = networks.find((network) => network.Name === name && isExternal(network));
  return ownDataName(clone, standIn?.Driver?.Options?.["name"] ?? name);
}

/** The service's attachments to the clone's networks. The network `none` stays. */
export function ownAttachments(
  clone: Clone,
  spec: ServiceSpec,
  networks: readonly NetworkSpec[],
): NetworkAttachmentConfig[] {
  const given = spec.TaskTemplate?.Networks ?? [];
  // Without a network, a container would be on the engine's bridge.
  const attachments = given.length > 0 ? given : [{ Target: "bridge" }];
  return attachments.map(({ Target = "", Aliases = [], DriverOpts = {} }) => {
    if (Target === "none") return { Target };
    const options = filterValues(DriverOpts, (_, key) => KEPT_OPTIONS.includes(key));
    return {
      Target: ownName(clone, Target, networks),
      Aliases: [...new Set([...Aliases, ...namesOfOriginal(clone, spec)])],
      ...(Object.keys(options).length > 0 && { DriverOpts: options }),
    };
  }).sort((a, b) => compareText(a.Target, b.Target));
}

/** An app's settings can name a service as `shop_db` or `shop-db-1`. That must mean the clone's. */
function namesOfOriginal({ Name, Of }: Clone, spec: ServiceSpec): string[] {
  const key = (spec.Name ?? "").slice(Name.length + 1);
  return [`${Of}_${key}`, ...followsCompose(spec.Labels) ? [`${Of}-${key}-1`] : []];
}

/**
 * The networks that the clone's services use. Each gets a new subnet.
 * @param networks the original's, as far as they are known
 */
export function ownNetworks(
  clone: Clone,
  sealed: readonly ServiceSpec[],
  networks: readonly NetworkSpec[],
): NetworkSpec[] {
  const names = sealed.flatMap(({ TaskTemplate }) => TaskTemplate?.Networks ?? [])
    .map(({ Target = "" }) => Target).filter((name) => name !== "none");
  return [...new Set(names)].sort().map((Name) => {
    const given = networks.find((network) => ownName(clone, network.Name ?? "", networks) === Name);
    const Options = filterValues(
      given?.Driver?.Options ?? {},
      (_, key) => key === OPTION.encrypted,
    );
    return {
      Name,
      Labels: { [STACK_LABEL]: clone.Name, ...(!clone.IsOpen && { [SEALED_LABEL]: "true" }) },
      Driver: { Name: "overlay", ...(Object.keys(Options).length > 0 && { Options }) },
      ...((!clone.IsOpen || given?.Internal) && { Internal: true }),
      ...(given?.Attachable && { Attachable: true }),
      IPAMOptions: { Driver: "default" },
      Scope: "swarm",
    };
  });
}
