import { ownUnitPath, type Systemctl, writeUnitFile } from "../../host/own_unit.ts";

/** Earlier versions wrote this line into their unit. Volumes with setgid folders cannot move then. */
const OLD_LINE = /^RestrictSUIDSGID=yes\n/m;
/** Earlier versions lack this line, so one killed restic stops the whole service. */
const NEW_LINE = "OOMPolicy=continue\n";
/** With this line of earlier versions, each restart of the agent starts a stopped engine. */
const WANTS_ENGINE = /^Wants=network-online\.target docker\.service$/m;
/** Without `KillMode` after this line, systemd signals the agent's children along with it. */
const STOP_TIMEOUT = /^TimeoutStopSec=.*\n/m;

function updatedText(unit: string): string {
  return unit
    .replace(OLD_LINE, /^OOMPolicy=/m.test(unit) ? "" : NEW_LINE)
    .replace(WANTS_ENGINE, "Wants=network-online.target")
    .replace(STOP_TIMEOUT, /^KillMode=/m.test(unit) ? "$&" : "$&KillMode=mixed\n");
}

/**
 * Updates the unit that an earlier version has installed, because `fleet upgrade` replaces only the
 * executable. The unit must be the one that runs this process. Drop-in files belong to the user and
 * stay as they are.
 * @returns the path of the changed unit; the change takes effect at the agent's next start
 */
export async function maybeUpdateUnit(
  systemctl: Systemctl,
): Promise<string | undefined> {
  const path = await ownUnitPath(systemctl);
  if (path === undefined) return undefined;
  const text = await Deno.readTextFile(path);
  const updated = updatedText(text);
  if (updated === text) return undefined;
  const { mode } = await Deno.stat(path);
  await writeUnitFile(path, updated, mode! & 0o777);
  return await systemctl("daemon-reload") === undefined ? undefined : path;
}
