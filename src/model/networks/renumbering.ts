/**
 * Renumbering gives a network another subnet while it is in use. `src/core/allocator/DESIGN.md` has
 * the steps.
 */
import { cidrText, parseCidr } from "../../base/cidr.ts";
import { shellWord } from "../../base/shell_words.ts";
import { type Network, subnetOf } from "./network.ts";
import type { Task } from "../tasks/task.ts";
import { isTerminal } from "../tasks/task_state.ts";
import type { View } from "../view.ts";

export const renumberCommand = (name = ""): string => `fleet network renumber ${shellWord(name)}`;

/** The answer to a request for another subnet. */
export interface Renumbering {
  readonly Subnet: string;
  /** How many tasks ran on the network, by service id. Jobs are left out. */
  readonly Running: Readonly<Record<string, number>>;
  readonly Warnings: readonly string[];
}

/** Whether an address with its prefix length is from a subnet that the network had before. */
export function isOldAddress(network: Network | undefined, address: string): boolean {
  if (network?.RenumberedAt === undefined) return false;
  const range = parseCidr(address);
  return range !== undefined && cidrText(range) !== subnetOf(network);
}

/** Whether a task must give up an address, because the subnet is about to change or has changed. */
export function losesAddress(view: View, { NetworksAttachments, Status }: Task): boolean {
  if (!NetworksAttachments || isTerminal(Status.State)) return false;
  for (const { NetworkID, Addresses } of NetworksAttachments) {
    if (!Addresses) continue;
    const network = view.get("network", NetworkID);
    if (network?.RenumberedAt === undefined) continue;
    if (network.Next || isOldAddress(network, Addresses[0] ?? "")) return true;
  }
  return false;
}
