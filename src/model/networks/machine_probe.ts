/**
 * Decides how to find out whether a node's machine runs while its agent is gone. Only the machine's
 * own kernel may give the answer, because a router in front of it would answer for ever.
 */
import { isMachineIPv4 } from "../../base/cidr.ts";
import type { Node } from "../nodes/node.ts";
import { DEFAULT_PORT, VOLUME_PORT } from "../nodes/node_ports.ts";

/** The machine runs if it accepts or refuses a connection to one of these TCP ports. */
export interface MachineProbe {
  readonly address: string;
  readonly ports: readonly number[];
  /** Whether a reply to a ping counts too, in case a firewall drops connections. */
  readonly pings: boolean;
}

/** The probe at an address that the machine itself has. */
export const probeAt = (address: string): MachineProbe => ({
  address,
  ports: [DEFAULT_PORT],
  pings: true,
});

/** @param seen the address from which the leader has seen the node, which can be a router's */
export function probeOf(node: Node, seen: string): MachineProbe {
  const { Addr, PublicAddr, OwnAddrs = [] } = node.Description?.Overlay ?? {};
  const isRouter = isMachineIPv4(seen) && OwnAddrs.length > 0 && !OwnAddrs.includes(seen);
  if (!isRouter || !Addr) return probeAt(seen);
  if (!PublicAddr) return probeAt(Addr);
  // Behind 1:1 NAT, the router must forward the ports on which the node serves other nodes: each
  // standby copy has come from the first. It can answer pings and refuse other ports itself.
  const ports = node.Role === "manager" ? [VOLUME_PORT, DEFAULT_PORT] : [VOLUME_PORT];
  return { address: seen, ports, pings: false };
}
