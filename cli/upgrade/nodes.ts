/** The nodes of an upgrade: their order, the requests to them, and the wait for each. */
import type { ApiNode } from "@/src/client/api_types.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import { type ApiClient, ApiError, ConnectError } from "@/src/client/client.ts";
import { hostname } from "@/src/client/nodes.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import type { AnswerOf, ArgsOf } from "@/src/model/calls/node_call.ts";
import { NotConvergedError } from "../exit_codes.ts";
import type { CliEnvironment } from "../environment.ts";
import { AGAIN, poll } from "../poll.ts";

const POLL_MS = 500;

/** Version information that a node reports about itself. */
export type About = AnswerOf<typeof MACHINE_CALLS.about>;
export type UpgradeArgs = ArgsOf<typeof MACHINE_CALLS.upgrade>;

/** The requests that the upgrade sends to one node. */
export type Ask = {
  about(): Promise<About>;
  upgrade(query: UpgradeArgs): Promise<AnswerOf<typeof MACHINE_CALLS.upgrade>>;
};

export function askNode(client: ApiClient, id: string | undefined): Ask {
  return {
    about: () => callMachine(client, id, MACHINE_CALLS.about, {}),
    upgrade: (args) => callMachine(client, id, MACHINE_CALLS.upgrade, args),
  };
}

/**
 * Sorts workers first, then managers, and the leader last, so that the leader changes only once. A
 * manager that has missed an upgrade is unreachable. It comes before the others, whose restarts
 * need it for a majority.
 */
export function upgradeOrder(nodes: readonly ApiNode[]): ApiNode[] {
  return nodes.toSorted((a, b) => rank(a) - rank(b) || hostname(a).localeCompare(hostname(b)));
}

function rank({ ManagerStatus }: ApiNode): number {
  if (!ManagerStatus) return 0;
  if (ManagerStatus.Leader) return 3;
  return ManagerStatus.Reachability === "reachable" ? 2 : 1;
}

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
