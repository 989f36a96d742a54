/**
 * Chooses the addresses between which nodes send their containers' traffic (the data path). A node
 * behind 1:1 NAT, as in many clouds, has two: its own, and the outer address that the NAT
 * translates to it.
 */
import { ipv4ToInt, isMachineIPv4 } from "../../base/cidr.ts";
import { isMachineAddress, isPrivateAddress, isSameFamily } from "../nodes/machine_address.ts";
import type { Node } from "../nodes/node.ts";

/** A node's addresses for traffic between containers. */
export interface DataPath {
  readonly local: string;
  /** Set behind 1:1 NAT. */
  readonly outer?: string;
}

/** A cache, because each node on a network needs the addresses of all others. */
const known = new WeakMap<Node, DataPath | undefined>();

/**
 * A node's addresses; undefined if the node is unknown or has no usable address. Only unicast
 * addresses count. Nodes put them into kernel rules, and one invalid address would make the kernel
 * reject the whole ruleset.
 */
export function dataPathOf(node: Node | undefined): DataPath | undefined {
  if (!node) return undefined;
  if (!known.has(node)) known.set(node, reportedPath(node));
  return known.get(node);
}

function reportedPath(node: Node): DataPath | undefined {
  const { Addr = "", PublicAddr = "" } = node.Description?.Overlay ?? {};
  const seenByLeader = node.Status.Addr ?? "";
  const local = [Addr, seenByLeader].find(isMachineAddress);
  if (local === undefined) return undefined;
  if (!isMachineIPv4(local) || !isMachineIPv4(PublicAddr)) return { local };
  // A machine cannot see that its public address has changed, but the leader can.
  const outer = isOuterAddress(seenByLeader, local, PublicAddr) ? seenByLeader : PublicAddr;
  return { local, outer };
}

/**
 * Whether the address from which the leader sees a node is on the outer side of the node's NAT. A
 * private address counts if it shares at least 16 bits with the outer address that the node
 * reports, and more than with the node's own.
 */
function isOuterAddress(seen: string, local: string, reportedOuter: string): boolean {
  if (!isMachineIPv4(seen) || seen === local) return false;
  if (!isPrivateAddress(seen)) return true;
  return commonBits(seen, reportedOuter) > Math.max(15, commonBits(seen, local));
}

/**
 * The address to which one node sends frames for another, and from which it accepts them. Undefined
 * between an IPv4 node and an IPv6 node.
 */
export function addressBetween(from: DataPath | undefined, to: DataPath): string | undefined {
  if (from && !isSameFamily(from.local, to.local)) return undefined;
  if (to.outer === undefined) return to.local;
  // `from` is behind the same NAT as `to` if it has only a private address, and that address shares
  // at least 8 bits with the inner address of `to`, and more than with the outer one.
  const isInside = from && from.outer === undefined && isPrivateAddress(from.local) &&
    commonBits(from.local, to.local) > Math.max(7, commonBits(from.local, to.outer));
  return isInside ? to.local : to.outer;
}

/** The length of the common prefix of two IPv4 addresses. */
const commonBits = (a: string, b: string): number => Math.clz32(ipv4ToInt(a)! ^ ipv4ToInt(b)!);
