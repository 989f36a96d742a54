import { FleetError } from "../../base/errors.ts";
import { runTool } from "./run_tool.ts";

const IPTABLES = ["iptables", "-w", "5"];

/**
 * Rules in the format of `iptables -S`. They accept DNS queries from fleet's bridges, and only to
 * the address of the bridge itself.
 */
const RULES = ["udp", "tcp"].map((protocol) =>
  `-A INPUT -i fl-+ -p ${protocol} -m ${protocol} --dport 53 ` +
  "-m addrtype --dst-type LOCAL --limit-iface-in -j ACCEPT"
);

/**
 * Lets containers reach the agent's name server through a firewall such as ufw, whose INPUT chain
 * drops their queries. An accepting rule in fleet's own nftables table would not help, because a
 * packet must pass all tables. A machine that filters nothing in INPUT gets no rules.
 * @param isWanted whether the node has networks; if not, the rules are removed
 * @throws FleetError when iptables rejects a rule
 */
export async function ensureNamesPass(isWanted: boolean, signal: AbortSignal): Promise<void> {
  const listed = await runTool([...IPTABLES, "-S", "INPUT"], signal);
  if (!listed.success) return;
  const lines = listed.stdout.split("\n").filter((line) => line !== "");
  const filters = lines.some((line) => line !== "-P INPUT ACCEPT" && !RULES.includes(line));
  const needed = isWanted && filters;
  for (const rule of RULES) {
    if (lines.includes(rule) === needed) continue;
    const argv = [...IPTABLES, needed ? "-I" : "-D", ...rule.split(" ").slice(1)];
    const { success, stderr } = await runTool(argv, signal);
    if (!success && needed) throw new FleetError("internal", `${argv.join(" ")}: ${stderr.trim()}`);
  }
}
