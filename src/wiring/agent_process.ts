import { isSetIdForbidden, SET_ID_FORBIDDEN } from "../adapters/host/set_id_bits.ts";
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

/** Updates the unit of an earlier version. Returns true if the agent must start again for that. */
export async function needsRestartForUnit(logger: Logger): Promise<boolean> {
  if (!isSetIdForbidden()) return false;
  try {
    const { maybeUpdateUnit } = await import("../adapters/upgrade/old_unit.ts");
    const path = await maybeUpdateUnit();
    if (path !== undefined) {
      logger.log("info", `removed RestrictSUIDSGID from ${path}; starting again`);
      return true;
    }
  } catch (error) {
    logger.log("warn", `the service's unit cannot be updated: ${messageOf(error)}`);
  }
  logger.faults?.note("unit-outdated");
  logger.log("warn", SET_ID_FORBIDDEN);
  return false;
}
