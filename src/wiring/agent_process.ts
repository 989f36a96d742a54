import { maybeBootEngine, ownUnitPath, realSystemctl } from "../adapters/host/own_unit.ts";
import { exists } from "../adapters/host/maybe_file.ts";
import { ensureShutdownOrder } from "../adapters/host/shutdown_order.ts";
import { isSetIdForbidden, SET_ID_FORBIDDEN } from "../adapters/host/set_id_bits.ts";
import { maybeUpdateUnit } from "../adapters/upgrade/old_files/unit.ts";
import { isShuttingDown } from "../adapters/host/machine_state.ts";
import type { ServiceManager } from "../adapters/host/service_manager.ts";
import { MAX_SHUTDOWN_MS } from "../roles/agent/shutdown.ts";
import type { Local } from "./node_parts.ts";
import { messageOf } from "../base/errors.ts";
import type { Logger } from "../base/log.ts";
import { proxyVariables, trustMachineAuthorities } from "../base/outgoing.ts";

/** Makes the agent and its children use the machine's HTTP proxy and certificate authorities. */
export function prepareRequests(logger: Logger): void {
  const variables = proxyVariables((name) => Deno.env.get(name));
  for (const [name, value] of Object.entries(variables)) Deno.env.set(name, value);
  const failure = trustMachineAuthorities();
  if (failure === undefined) return;
  logger.faults?.note("authorities-unread", failure);
  logger.log("warn", "only public certificate authorities are trusted, not this machine's", {
    error: messageOf(failure),
  });
}

/** systemd sets this variable for its services. A lab's host can inherit it, but lacks the folder. */
const mayBeService = (): boolean => Deno.env.has("INVOCATION_ID") && exists("/run/systemd/system");

/** Updates the unit of an earlier version. Returns true if the agent must start again for that. */
export async function needsRestartForUnit(logger: Logger): Promise<boolean> {
  const isUpdated = mayBeService() && await updateUnit(logger);
  if (!isSetIdForbidden()) return false;
  if (isUpdated) return true;
  logger.faults?.note("unit-outdated");
  logger.log("warn", SET_ID_FORBIDDEN);
  return false;
}

async function updateUnit(logger: Logger): Promise<boolean> {
  try {
    const path = await maybeUpdateUnit(realSystemctl);
    if (path !== undefined) logger.log("info", `updated ${path} for this version`);
    return path !== undefined;
  } catch (error) {
    logger.log("warn", `the service's unit cannot be updated: ${messageOf(error)}`);
    return false;
  }
}

/**
 * Makes the system service the first to stop at a shutdown, and lets it bring the apps back after a
 * boot that has not started the engine.
 */
export async function completeBoot(logger: Logger): Promise<void> {
  const unit = mayBeService() ? await ownUnitPath(realSystemctl) : undefined;
  if (unit === undefined) return;
  await ensureShutdownOrder(unit, realSystemctl).catch((error: unknown) => {
    logger.faults?.note("shutdown-unordered", error);
    logger.log("warn", `a shutdown may not stop the agent first: ${messageOf(error)}`);
  });
  if (await maybeBootEngine(realSystemctl)) {
    logger.log("info", "asked systemd for docker.service, which has not run since the boot");
  }
}

/** The time that the agent needs after a shutdown's last copy. */
const END_MARGIN_MS = 10_000;

/** Handles SIGTERM before the agent's parts stop. At a shutdown, this waits for the last copies. */
export async function prepareEnd(
  local: Pick<Local, "prepareStop">,
  serviceManager: ServiceManager,
  logger: Logger,
): Promise<void> {
  // The question can take longer than the unit allows for a stop.
  await serviceManager.extendTimeout(MAX_SHUTDOWN_MS);
  const systemctl = mayBeService() ? realSystemctl : undefined;
  if (!await isShuttingDown(systemctl)) return await local.prepareStop?.("agent");
  logger.log("info", "the machine shuts down");
  await serviceManager.extendTimeout(MAX_SHUTDOWN_MS + END_MARGIN_MS);
  await local.prepareStop?.("shutdown");
}
