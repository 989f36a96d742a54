/** The networks that a new task of a service joins. The allocator adds the addresses. */
import type { Network, NetworkSpec } from "../networks/network.ts";
import { isExternal, isNodeNetwork } from "../networks/node_networks.ts";
import { ingressNetwork } from "../relations.ts";
import { isMeshed, type Service } from "../services/service.ts";
import type { View } from "../view.ts";
import type { NetworkAttachment } from "./task.ts";
import { isSharedNetwork } from "../networks/shared_networks.ts";

export function attachmentsOf(view: View, service: Service): NetworkAttachment[] {
  const own = (service.Spec.TaskTemplate?.Networks ?? []).flatMap(
    ({ Target, Aliases, DriverOpts }) => {
      const network = Target === undefined ? undefined : view.get("network", Target);
      if (!network) return [];
      return [{
        NetworkID: network.ID,
        Name: network.Spec.Name ?? "",
        ...(Aliases ? { Aliases } : {}),
        ...(DriverOpts ? { DriverOpts } : {}),
        ...(isSharedNetwork(network.Spec) ? { IsShared: true } : {}),
        ...(isNodeNetwork(network.Spec) ? { OnNode: specForNode(network) } : {}),
      }];
    },
  );
  // The first network becomes the container's network mode. Put the routing mesh's network last, so
  // that the service's own networks take precedence.
  const ingress = ingressOf(view, service);
  return ingress ? [...own, { NetworkID: ingress.ID, Name: ingress.Spec.Name ?? "" }] : own;
}

export function ingressOf(view: View, service: Service): Network | undefined {
  return isMeshed(service) ? ingressNetwork(view) : undefined;
}

/** The managers allocate nothing on an engine's own network, so only its spec has its subnets. */
function specForNode({ Spec, IPAMOptions = {} }: Network): NetworkSpec {
  const hasOwnSubnets = isExternal(Spec) && Spec.IPAMOptions?.Config?.length;
  return hasOwnSubnets ? Spec : { ...Spec, IPAMOptions };
}
