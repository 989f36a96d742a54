import type { JoinRequest } from "../../../api/backend.ts";
import { isMachineIPv4 } from "../../../base/cidr.ts";
import { isPublicAddress } from "../../../model/networks/internet_addresses.ts";
import { hostOf } from "../addresses.ts";
import type { IssueReply } from "../../manager/certificate_authority.ts";
import type { Identity } from "../identity.ts";
import type { Interfaces } from "../ports.ts";

const WIREGUARD = "fleet network wireguard on";

/** Warns a node that joins through NAT, unless its owner has named an address for that case. */
export function natWarnings(
  { seenAddr = "", hasTunnel, role }: IssueReply,
  { AdvertiseAddr = "", DataPathAddr }: JoinRequest,
  interfaces: Interfaces,
): string[] {
  const own = [AdvertiseAddr.split(":")[0], ...interfaces.list().map(({ address }) => address)];
  if (hasTunnel || DataPathAddr || !isMachineIPv4(seenAddr) || own.includes(seenAddr)) return [];
  const [lost, where] = role === "manager"
    ? ["the other managers and containers", "another manager"]
    : ["containers", "a manager"];
  return [
    `this node is behind NAT (the manager sees it as ${seenAddr}), so ${lost} on other nodes cannot reach it: on ${where}, run ${WIREGUARD}`,
  ];
}

/** Warns a node that has joined through a forwarded port, and cannot reach the address behind it. */
export async function hiddenManagerWarnings(
  { managers }: Pick<Identity, "managers">,
  interfaces: Interfaces,
): Promise<string[]> {
  const joined = managers.find(({ addr, via = addr }) => via !== addr);
  if (!joined || await interfaces.towards(joined.addr)) return [];
  return [
    `the manager seems to be behind NAT (it answers at ${joined.via}, but not at its own address ${joined.addr}), so containers on this node cannot reach it: on that manager, run ${WIREGUARD}`,
  ];
}

/** Whether the leader will turn WireGuard on by itself, which also cures NAT. */
export function expectsTunnel({ managers, dataPathAddr }: Identity): boolean {
  return [dataPathAddr, ...managers.map(({ addr }) => hostOf(addr))].some(isPublicAddress);
}
