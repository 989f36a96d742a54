/**
 * Finds the subnets that a stack's networks have kept from Docker Compose. The stack's record keeps
 * them, so that they outlive `fleet down`.
 */
import { type KeptSubnet, keptSubnetOf } from "@/src/model/networks/kept_subnets.ts";
import type { View } from "@/src/model/view.ts";
import { stackOf } from "./stack_services.ts";

/** The most networks of one stack that keep their subnets while it is down. */
const MAX_KEPT = 100;

/** The stack's kept subnets by network name. A network that exists overrides the stack's record. */
export function keptSubnets(view: View, stack: string): Record<string, KeptSubnet> {
  const ofPresentNetworks = [...view.all("network")]
    .filter((network) => stackOf(network) === stack)
    .flatMap(({ Spec }) => {
      const kept = keptSubnetOf(Spec);
      return kept ? [[Spec.Name ?? "", kept] as const] : [];
    })
    .sort(([nameA], [nameB]) => nameA < nameB ? -1 : 1);
  const ofRemovedNetworks = Object.entries(view.get("stack", stack)?.Subnets ?? {})
    .filter(([name]) => !view.byName("network", name));
  const entries = [...ofPresentNetworks, ...ofRemovedNetworks].slice(0, MAX_KEPT);
  return Object.fromEntries(entries);
}
