/** Finds out whether a machine, or one of its ports, answers. */
import type { MachineProbe } from "../../model/networks/machine_probe.ts";

/** A short timeout is enough, because a reply takes only one network round trip. */
const TIMEOUT_MS = 1_000;
const CONNECT_MS = 2_000;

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

/** Checks whether a TCP port accepts connections, by opening one and closing it at once. */
export async function probePort(
  hostname: string,
  port: number,
  signal: AbortSignal,
): Promise<"open" | "refused" | "silent" | "unreachable"> {
  const { promise: given, resolve: giveUp } = Promise.withResolvers<undefined>();
  const timer = setTimeout(() => giveUp(undefined), CONNECT_MS);
  const stop = () => giveUp(undefined);
  signal.addEventListener("abort", stop, { once: true });
  const attempt = Deno.connect({ hostname, port });
  // Close the connection as soon as it opens, even if the probe has timed out by then.
  attempt.then((connection) => connection.close(), () => {});
  try {
    return await Promise.race([attempt, given]) === undefined ? "silent" : "open";
  } catch (error) {
    if (error instanceof Deno.errors.ConnectionRefused) return "refused";
    return error instanceof Deno.errors.TimedOut ? "silent" : "unreachable";
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", stop);
    signal.throwIfAborted();
  }
}
