import { writeDurably } from "../host/data_directory.ts";
import { runHelper } from "../host/run_helper.ts";

/** Earlier versions wrote this line into their unit. Volumes with setgid folders cannot move then. */
const OLD_LINE = /^RestrictSUIDSGID=yes\n/m;
/** Earlier versions lack this line, so one killed restic stops the whole service. */
const NEW_LINE = "OOMPolicy=continue\n";
const SYSTEMCTL_TIMEOUT_MS = 30_000;

/** Runs systemctl, and returns its output, or undefined if it fails. */
type Systemctl = (...args: string[]) => Promise<string | undefined>;

const realSystemctl: Systemctl = (...args) =>
  runHelper("systemctl", args, "", { timeoutMs: SYSTEMCTL_TIMEOUT_MS });

/**
 * Updates the unit that an earlier version has installed, because `fleet upgrade` replaces only the
 * executable. The unit must be the one that runs this process. Drop-in files belong to the user and
 * stay as they are.
 * @returns the path of the changed unit; the change takes effect at the agent's next start
 */
export async function maybeUpdateUnit(
  systemctl: Systemctl = realSystemctl,
): Promise<string | undefined> {
  const shown = await systemctl("show", "--property=MainPID,FragmentPath", "fleet.service") ?? "";
  const path = /^FragmentPath=(\/.*)$/m.exec(shown)?.[1];
  if (path === undefined || !shown.split("\n").includes(`MainPID=${Deno.pid}`)) return undefined;
  const text = await Deno.readTextFile(path);
  if (!OLD_LINE.test(text)) return undefined;
  const { mode } = await Deno.stat(path);
  const draft = `${path}.new`;
  writeDurably(draft, text.replace(OLD_LINE, /^OOMPolicy=/m.test(text) ? "" : NEW_LINE));
  await Deno.chmod(draft, mode! & 0o777);
  await Deno.rename(draft, path);
  return await systemctl("daemon-reload") === undefined ? undefined : path;
}
