import type { Flow } from "../../core/network/balancing/stale_flows.ts";
import { runTool } from "./run_tool.ts";

/**
 * Selects all UDP entries of conntrack, and the TCP entries that have seen no reply yet (SYN_SENT).
 * SYN_RECV is excluded, because the client already has a reply. If a SYN_RECV entry were deleted,
 * the client's next packet would reach another task, which would reset the connection.
 */
const UNANSWERED: Readonly<Record<string, readonly string[]>> = {
  udp: ["-p", "udp"],
  tcp: ["-p", "tcp", "--state", "SYN_SENT"],
};
/** Most runs of `conntrack` in one call of `forgetFlows`. The next audit deletes the rest. */
const MAX_DELETIONS = 128;
/** With more ports between two addresses, one run deletes the entries of all ports. */
const MAX_PORTS = 8;

/** The addresses and ports of the request, then those of the reply. */
const ENTRY =
  /^(\w+) .*?src=(\S+) dst=(\S+) sport=\d+ dport=(\d+) .*?src=(\S+) dst=(\S+) sport=(\d+)/gm;

/** Parses the output of `conntrack -L`. `own` has the addresses of this machine. */
export function parseFlows(text: string, own: ReadonlySet<string>): Flow[] {
  return Array.from(
    text.matchAll(ENTRY),
    ([, protocol = "", client = "", asked = "", port, real = "", seenAs = "", realPort]) => ({
      protocol,
      client,
      asked,
      port: Number(port),
      real,
      realPort: Number(realPort),
      seenAs,
      isLocal: own.has(asked),
    }),
  );
}

/** All UDP flows over IPv4, and the TCP connections that have no reply yet. */
export async function listFlows(signal: AbortSignal): Promise<Flow[]> {
  const listed = await Promise.all(
    Object.values(UNANSWERED).map((which) =>
      runTool(["conntrack", "-L", "-f", "ipv4", ...which], signal)
    ),
  );
  const own = new Set(Deno.networkInterfaces().map(({ address }) => address));
  return listed.flatMap(({ stdout }) => parseFlows(stdout, own));
}

/** The arguments for each run of `conntrack` that deletes some of the flows. */
export function deletions(flows: readonly Flow[]): string[][] {
  const groups = Map.groupBy(flows, ({ protocol, asked, real }) => `${protocol} ${asked} ${real}`);
  return [...groups.values()].flatMap((group) => {
    const { protocol, asked, real } = group[0]!;
    const all = ["-D", ...UNANSWERED[protocol]!, "-d", asked, "-r", real];
    const ports = [...new Set(group.map(({ port }) => port))];
    return ports.length > MAX_PORTS ? [all] : ports.map((port) => [...all, "--dport", `${port}`]);
  }).slice(0, MAX_DELETIONS);
}

export async function forgetFlows(flows: readonly Flow[], signal: AbortSignal): Promise<void> {
  // Ignore a failure: `conntrack -D` fails when it finds no entry.
  for (const args of deletions(flows)) await runTool(["conntrack", ...args], signal);
}
