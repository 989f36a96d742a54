import type { Output } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import type { FleetLab } from "./fleet_lab.ts";

/**
 * Runs a shell command in a container. An older release pauses the container for a copy or a
 * backup, and the engine then starts no command, so this waits for the thaw.
 */
export async function inContainer(
  lab: FleetLab,
  { host, id }: { readonly host: string; readonly id: string },
  command: string,
  timeoutMs = 60_000,
): Promise<Output> {
  const run = () => lab.host(host).docker(["exec", id, "sh", "-c", command], { timeoutMs });
  const isRefused = ({ code, stdout, stderr }: Output) =>
    code !== 0 && /\bpaused\b/.test(stdout + stderr);
  let output = await run();
  if (isRefused(output)) {
    await until("the container is thawed", async () => !isRefused(output = await run()));
  }
  return output;
}
