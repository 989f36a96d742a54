/**
 * Makes systemd stop the agent first at a shutdown, while its VPN and its disks are still there.
 *
 * Drop-ins order every service, mount and scope of the machine before one extra unit, so all of
 * them outlast it. That unit runs no process, and stops the agent when it is stopped itself. The
 * agent's own unit cannot take this place: any unit with `After=fleet.service` or
 * `After=multi-user.target` would close a cycle, and a slow unit would delay the agent's start.
 */
import { dirname } from "node:path";
import { textOrEmpty } from "./maybe_file.ts";
import { type Systemctl, systemctlScope, writeUnitFile } from "./own_unit.ts";

const UNIT = "fleet-shutdown.service";
const DROP_IN = "fleet-shutdown.conf";
const HEAD = "# The fleet agent writes this file. A shutdown must stop the agent first.\n";

/**
 * `ignore-dependencies` runs a stop that is waiting for this unit. Services that a person has
 * ordered after the agent still stop before it. `Before=shutdown.target` is left out, because the
 * drop-in of `systemd-poweroff.service` would make it a cycle.
 */
function unitText(): string {
  const systemctl = ["systemctl", ...systemctlScope()].join(" ");
  const stop = `${systemctl} stop --job-mode=ignore-dependencies`;
  return `${HEAD}[Unit]
Description=fleet agent: last copies before a shutdown
DefaultDependencies=no
IgnoreOnIsolate=yes
Conflicts=shutdown.target
After=fleet.service

[Service]
Type=oneshot
RemainAfterExit=yes
TimeoutStopSec=300
ExecStop=-/bin/sh -c '\\
  [ "$$(${systemctl} is-system-running)" = stopping ] || exit 0; \\
  for unit in $$(${systemctl} show --value --property=Before fleet.service); do \\
    case $$unit in ${UNIT}) ;; *.service) ${stop} "$$unit" ;; esac; \\
  done; \\
  ${stop} fleet.service'
`;
}

/** The texts by their paths in a folder of units. */
function unitFiles(): Record<string, string> {
  const before = `${HEAD}[Unit]\nBefore=${UNIT}\n`;
  return {
    [UNIT]: unitText(),
    // An empty drop-in of the same name spares the unit an order before itself.
    [`${UNIT}.d/${DROP_IN}`]: HEAD,
    [`service.d/${DROP_IN}`]: before,
    [`mount.d/${DROP_IN}`]: before,
    [`scope.d/${DROP_IN}`]: before,
  };
}

/** Beside the agent's unit, unless that folder belongs to the package manager. */
const folderFor = (agentUnit: string): string =>
  /^\/(usr|lib)\//.test(agentUnit) ? "/etc/systemd/system" : dirname(agentUnit);

/**
 * Writes the files that differ, and starts the unit. An ordinary start reloads nothing, because a
 * reload takes the GPU away from running containers.
 * @param agentUnit the path of `fleet.service`
 * @throws if a file cannot be written, or systemd refuses
 */
export async function ensureShutdownOrder(agentUnit: string, systemctl: Systemctl): Promise<void> {
  const must = async (...args: string[]): Promise<string> => {
    const output = await systemctl(...args);
    if (output === undefined) throw new Error(`systemctl ${args.join(" ")} has failed`);
    return output.trim();
  };
  const folder = folderFor(agentUnit);
  const outdated = Object.entries(unitFiles())
    .filter(([name, text]) => textOrEmpty(`${folder}/${name}`) !== text);
  for (const [name, text] of outdated) await writeUnitFile(`${folder}/${name}`, text);
  const needsReload = outdated.length > 0 ||
    await must("show", "--value", "--property=NeedDaemonReload", "fleet.service") === "yes";
  if (needsReload) await must("daemon-reload");
  // An ordinary start would wait for every unit of the boot, including the agent.
  await must("start", "--job-mode=ignore-dependencies", UNIT);
}
