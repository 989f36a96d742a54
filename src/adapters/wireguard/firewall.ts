/** Keeps the tunnel's rules in iptables. The state is global, as the machine's firewall is. */
import { Semaphore } from "../../base/semaphore.ts";
import { type OwnPort, planOpenings, planRemoval } from "../../core/network/tunnel/openings.ts";
import { parseLinks } from "../network/parse.ts";
import { mustRun, runTool } from "../network/run_tool.ts";

const IPTABLES = ["iptables", "-w", "5"];
const REFRESH_MS = 10_000;

export interface Opening {
  /** Resolves after the attempt to add the rule. */
  readonly ready: Promise<void>;
  close(): void;
}

/** Each audit and each listener adds at most two calls to the queue. */
const changes = new Semaphore(1);
/** One entry for each open listener. */
const listeners = new Set<OwnPort>();
/** Undefined without a tunnel. */
let lasting: readonly OwnPort[] | undefined;

/** @throws FleetError when iptables rejects a rule */
export function ensureOpenings(tcpPorts: readonly number[], signal: AbortSignal): Promise<void> {
  lasting = tcpPorts.map((port) => ({ protocol: "tcp", port }));
  return changes.run(() => sync(signal));
}

export function removeOpenings(signal: AbortSignal): Promise<void> {
  lasting = undefined;
  return changes.run(async () => {
    const { stdout } = await runTool([...IPTABLES, "-S"], signal);
    for (const line of planRemoval(stdout.split("\n"))) {
      await runTool([...IPTABLES, ...line.split(" ")], signal);
    }
  });
}

/** Follows a new VXLAN device or listener. The tunnel's next audit repeats and reports a failure. */
export async function refreshOpenings(): Promise<void> {
  if (lasting) await changes.run(() => sync(AbortSignal.timeout(REFRESH_MS))).catch(() => {});
}

/** Lets other nodes reach a listener of the agent through the tunnel, also through a later one. */
export function openInTunnel(protocol: OwnPort["protocol"], port: number): Opening {
  const listener = { protocol, port };
  listeners.add(listener);
  return {
    ready: refreshOpenings(),
    close(): void {
      if (listeners.delete(listener)) void refreshOpenings();
    },
  };
}

async function sync(signal: AbortSignal): Promise<void> {
  if (!lasting) return;
  const ports = [...lasting, ...listeners, ...await vxlanPorts(signal)];
  const filter = (await mustRun([...IPTABLES, "-S"], signal)).split("\n");
  for (const line of planOpenings(ports, filter)) {
    await mustRun([...IPTABLES, ...line.split(" ")], signal);
  }
}

/** The devices carry traffic before a starting agent knows its networks, so the kernel is asked. */
async function vxlanPorts(signal: AbortSignal): Promise<OwnPort[]> {
  const { links } = parseLinks(await mustRun(["ip", "-j", "-d", "link", "show"], signal));
  return [...links.values()].flatMap(({ vxlan }) =>
    vxlan ? [{ protocol: "udp", port: vxlan.port }] : []
  );
}
