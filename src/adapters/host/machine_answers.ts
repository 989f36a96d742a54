import type { MachineProbe } from "../../model/networks/machine_probe.ts";
import { probePort } from "./tcp_probe.ts";

/** A short timeout is enough, because a reply takes only one network round trip. */
const TIMEOUT_MS = 1_000;

/** Whether the machine is running, even if its agent is not. The first answer is enough. */
export async function machineAnswers(
  { address, ports, pings }: MachineProbe,
  signal: AbortSignal,
): Promise<boolean> {
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const attempts = ports.map((port) => connect(address, port, bounded));
  if (pings) attempts.push(ping(address, bounded));
  const answers = attempts.map(async (attempt) => {
    if (!await attempt) throw new Error("no answer");
  });
  return await Promise.any(answers).then(() => true, () => false);
}

async function connect(address: string, port: number, signal: AbortSignal): Promise<boolean> {
  const result = await probePort(address, port, signal).catch(() => "silent");
  return result === "open" || result === "refused";
}

async function ping(address: string, signal: AbortSignal): Promise<boolean> {
  try {
    const { success } = await new Deno.Command("ping", {
      args: ["-n", "-c", "1", "-W", "1", address],
      stdin: "null",
      stdout: "null",
      stderr: "null",
      signal,
    }).output();
    return success;
  } catch {
    // `ping` is not installed.
    return false;
  }
}
