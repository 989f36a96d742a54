/** Asks systemd about the service that runs this agent, and writes the files of units. */
import { dirname } from "node:path";
import { writeDurably } from "./data_directory.ts";
import { exists } from "./maybe_file.ts";
import { runHelper } from "./run_helper.ts";

const SYSTEMCTL_TIMEOUT_MS = 30_000;

/** Runs systemctl, and returns its output, or undefined if it fails. */
export type Systemctl = (...args: string[]) => Promise<string | undefined>;

/** The flags for the systemd that has started this process. Only a user's sets `MANAGERPID`. */
export const systemctlScope = (): string[] => Deno.env.has("MANAGERPID") ? ["--user"] : [];

export const realSystemctl: Systemctl = (...args) =>
  runHelper("systemctl", [...systemctlScope(), ...args], "", { timeoutMs: SYSTEMCTL_TIMEOUT_MS });

/** The file of `fleet.service`, or undefined unless that unit runs this process. */
export async function ownUnitPath(systemctl: Systemctl): Promise<string | undefined> {
  const shown = await systemctl("show", "--property=MainPID,FragmentPath", "fleet.service") ?? "";
  if (!shown.split("\n").includes(`MainPID=${Deno.pid}`)) return undefined;
  return /^FragmentPath=(\/.*)$/m.exec(shown)?.[1];
}

/** Replaces a file in one step. A new folder is readable for all, despite the agent's umask. */
export async function writeUnitFile(path: string, text: string, mode = 0o644): Promise<void> {
  const folder = dirname(path);
  if (!exists(folder)) {
    await Deno.mkdir(folder);
    await Deno.chmod(folder, 0o755);
  }
  const draft = `${path}.new`;
  writeDurably(draft, text);
  await Deno.chmod(draft, mode);
  await Deno.rename(draft, path);
}

/**
 * Completes a boot at which `docker.service` is not enabled, as where only `docker.socket` is.
 * Nobody can have stopped an engine that has not run since the boot. `Wants=` in the unit would
 * start the engine at every restart of the agent.
 * @returns whether systemd now starts the engine
 */
export async function maybeBootEngine(systemctl: Systemctl): Promise<boolean> {
  const never = "InactiveExitTimestampMonotonic=0";
  const shown = await systemctl("show", "--property=InactiveExitTimestampMonotonic", "docker");
  if (shown?.trim() !== never) return false;
  return await systemctl("start", "--no-block", "docker") !== undefined;
}
