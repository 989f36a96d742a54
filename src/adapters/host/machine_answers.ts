import { probePort } from "./tcp_probe.ts";

/** A short timeout is enough, because a reply takes only one network round trip. */
const TIMEOUT_MS = 1_000;

/**
 * Whether the machine at `address` is running, even if its agent is not. The machine is running if
 * its kernel accepts or refuses a connection to `port`. In case a firewall drops connections, a
 * reply to a ping is also enough.
 */
export async function machineAnswers(
  address: string,
  port: number,
  signal: AbortSignal,
): Promise<boolean> {
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const refused = probePort(address, port, bounded)
    .then((result) => result === "open" || result === "refused", () => false);
  const pinged = ping(address, bounded);
  const first = await Promise.race([refused, pinged]);
  return first || (await refused) || await pinged;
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
