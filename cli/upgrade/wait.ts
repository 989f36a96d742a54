import { ApiError, ConnectError } from "@/src/client/client.ts";
import { NotConvergedError } from "../exit_codes.ts";
import type { CliEnvironment } from "../environment.ts";
import type { About, Ask } from "./nodes.ts";
import { AGAIN, poll } from "../poll.ts";

const POLL_MS = 500;

/**
 * Waits until a node runs version `to` and has passed the trial period, during which it can still
 * roll back. Errors before the deadline are ignored, because the node or the leader may be
 * restarting.
 * @throws NotConvergedError if the node rolls back to its old version, or the wait times out
 */
export async function upgraded(
  env: CliEnvironment,
  ask: Ask,
  node: { readonly name: string; readonly to: string; readonly timeoutMs: number },
): Promise<void> {
  const { name, to, timeoutMs } = node;
  const deadline = env.now() + timeoutMs;
  let last = "it does not answer";
  /** Asks the node once, and notes its answer in `last`. */
  const isUpgraded = async (): Promise<boolean> => {
    let about: About;
    try {
      about = await ask.about();
    } catch (error) {
      if (!(error instanceof ApiError) && !(error instanceof ConnectError)) throw error;
      last = error.message;
      return false;
    }
    if (about.Version === to && !about.Trial) return true;
    if (about.RolledBack === to) {
      throw new NotConvergedError(
        `${name}: the upgrade to fleet ${to} failed, and ${about.Version} runs again; see its log (journalctl -u fleet)`,
      );
    }
    last = `it runs ${about.Version}${about.Trial ? ", on trial" : ""}`;
    return false;
  };
  await poll(env, { everyMs: POLL_MS }, async (polls) => {
    // The first question follows a pause.
    if (polls > 0 && await isUpgraded()) return;
    if (env.now() < deadline) return AGAIN;
    throw new NotConvergedError(
      `${name}: not upgraded to ${to} after ${Math.round(timeoutMs / 1000)} s: ${last}`,
    );
  });
}
