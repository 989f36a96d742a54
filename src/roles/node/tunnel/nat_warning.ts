import type { JoinRequest } from "../../../api/backend.ts";
import { isMachineIPv4 } from "../../../base/cidr.ts";
import type { IssueReply } from "../../manager/certificate_authority.ts";
import type { Interfaces } from "../ports.ts";

/** Warns a node that joins through NAT, unless its owner has named an address for that case. */
export function natWarnings(
  { seenAddr = "", hasTunnel }: IssueReply,
  { AdvertiseAddr = "", DataPathAddr }: JoinRequest,
  interfaces: Interfaces,
): string[] {
  const own = [AdvertiseAddr.split(":")[0], ...interfaces.list().map(({ address }) => address)];
  if (hasTunnel || DataPathAddr || !isMachineIPv4(seenAddr) || own.includes(seenAddr)) return [];
  return [
    `this node is behind NAT (the manager sees it as ${seenAddr}), so containers on other nodes cannot reach it: on a manager, run fleet network wireguard on`,
  ];
}
