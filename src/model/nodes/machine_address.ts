/** The IP addresses of machines, and the tests that classify them. */
import { inRange } from "../../base/address_range.ts";
import { canonicalAddress, isIPv4 } from "../../base/addresses.ts";
import { isMachineIPv4 } from "../../base/cidr.ts";

/** An address on one of a machine's interfaces. */
export interface MachineAddress {
  /** The interface. */
  readonly name: string;
  readonly address: string;
  /** The prefix length of the address's subnet. */
  readonly length?: number | undefined;
  readonly mac?: string | undefined;
  /** An IPv6 address that is temporary, deprecated or not yet checked for duplicates. */
  readonly isPassing?: boolean;
}

export const PRIVATE_IPV4 = ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10"];
const PRIVATE = [...PRIVATE_IPV4, "fc00::/7"];

export const isPrivateAddress = (address: string): boolean =>
  PRIVATE.some((range) => inRange(address, range));

/** Whether `text` is a unicast address of either family, spelled as the kernel prints it. */
export function isMachineAddress(text: string): boolean {
  if (isIPv4(text)) return isMachineIPv4(text);
  return canonicalAddress(text) === text && (inRange(text, "2000::/3") || isPrivateAddress(text));
}

export const isSameFamily = (a: string, b: string): boolean => isIPv4(a) === isIPv4(b);

export const isInSubnetOf = ({ address, length }: MachineAddress, other: string): boolean =>
  inRange(other, `${address}/${length}`);
