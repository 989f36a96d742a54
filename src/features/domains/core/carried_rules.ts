/** The firewall of an app's machine also decides who opens the app's domains at other nodes. */
import {
  type AddressSet,
  allAddresses,
  largestSpans,
  parseAddressSet,
  subnetTexts,
  union,
  without,
  withoutSingles,
} from "@/src/base/address_set.ts";
import { isSameJson } from "@/src/base/same_json.ts";
import type { Domain } from "@/src/model/domains/domain.ts";
import { PRIVATE, subnetsOf } from "@/src/model/networks/address_lists.ts";
import { LOCAL_IPV4 } from "@/src/model/networks/internet_addresses.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { type ExposedService, isOpenedOn } from "@/src/model/ports/exposure.ts";
import { isGuardOf, reportOf } from "@/src/model/ports/guarding_nodes.ts";
import { nodesThatBlock } from "@/src/model/relations.ts";
import { isOnNode } from "@/src/model/tasks/task_transitions.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { isOnInternet } from "../model/local_names.ts";
import { prefixesOf } from "./local_networks.ts";

/** Of the ranges of one domain. Beyond that, the smallest are left out. */
const MAX_SPANS = 64;

/** Nodes are not trusted with the proxy's configuration, so only addresses are read. */
const addressesIn = (texts: readonly string[]): AddressSet =>
  union(...texts.map((text) => parseAddressSet([text]) ?? []));

/** A proxy cannot tell a container of the cluster from another private address. */
const INNER = addressesIn([...LOCAL_IPV4, ...subnetsOf([PRIVATE])]);

const clientsAt = (node: Node | undefined, PublishedPort: number): readonly string[] =>
  node && reportOf(node, { PublishedPort })?.Clients || [];

/** The subnets that the proxy of `entry` must refuse at a domain, because another node blocks them. */
export function blockedSubnets(
  view: View,
  service: ExposedService,
  domain: Domain,
  entry: Node,
): string[] {
  if (isOpenedOn(service, entry)) return [];
  const guards = [...nodesThatBlock(view)]
    .filter((node) => node.ID !== entry.ID && isGuardOf(view, service, node));
  const blocked = union(...guards.map((guard) => blockedBy(view, guard, domain)));
  return subnetTexts(largestSpans(blocked, MAX_SPANS));
}

/** Single bans do not count, because each would reload the proxies. */
function blockedBy(view: View, guard: Node, { Host, Plain }: Domain): AddressSet {
  const clients = addressesIn(clientsAt(guard, Plain ? 80 : 443));
  const admitted = without(allAddresses(4), union(clients, INNER, addressesIn(prefixesOf(guard))));
  // The internet reaches this name through another node, so the closed machine is no entrance.
  if (admitted.length === 0 && isOnInternet(view, Host)) return [];
  return withoutSingles(without(clients, INNER));
}

const guardFacts = (node: Node | undefined): unknown =>
  clientsAt(node, 80).length + clientsAt(node, 443).length > 0 &&
  [clientsAt(node, 80), clientsAt(node, 443), node!.Spec.Availability, node!.Status.State];

/** Whether the change can affect {@link blockedSubnets}. */
export function changesGuards(view: View, change: Applied): boolean {
  if (change.table === "node") {
    const before = change.op === "remove" ? undefined : change.previous;
    return !isSameJson(guardFacts(change.object), guardFacts(before));
  }
  if (change.table !== "task") return false;
  const { op, object, previous } = change;
  const wasThere = previous !== undefined && isOnNode(previous.Status.State);
  if (op !== "remove" && wasThere === isOnNode(object.Status.State)) return false;
  return guardFacts(view.get("node", object.NodeID ?? "")) !== false;
}
