/** Tells whether the machine is shutting down, as opposed to only stopping or restarting the agent. */
import { textOrEmpty } from "./maybe_file.ts";
import type { Systemctl } from "./own_unit.ts";

/** OpenRC writes its new runlevel into this file before it stops the services. */
export const OPENRC_RUNLEVEL_FILE = "/run/openrc/softlevel";
/** A question can fail because systemd's signal for the agent has reached `systemctl` too. */
const MAX_QUESTIONS = 3;

/**
 * A systemd that never answers counts as a shutdown. That mistake stops some containers until the
 * next agent starts, and the opposite one would cost the last copy.
 * @param systemctl undefined unless systemd has started this process
 */
export async function isShuttingDown(systemctl: Systemctl | undefined): Promise<boolean> {
  if (["shutdown", "reboot"].includes(textOrEmpty(OPENRC_RUNLEVEL_FILE).trim())) return true;
  if (!systemctl) return false;
  for (let i = 0; i < MAX_QUESTIONS; i++) {
    const answer = await systemctl("show", "--property=SystemState");
    const state = /^SystemState=(\S+)$/m.exec(answer ?? "")?.[1];
    if (state !== undefined) return state === "stopping";
  }
  return true;
}
