import type { RebalanceRequest } from "@/src/model/cluster/cluster.ts";
import type { FlagsOf, FleetCommand } from "./fleet_command.ts";
import { interruptible } from "./interruptible.ts";
import { settledNodes } from "./node/settled.ts";
import type { VerbContext } from "./verb.ts";
import { show } from "./show.ts";
import { AGAIN, poll } from "./poll.ts";

export type RebalanceFlags = FlagsOf<typeof addRebalanceFlags>;

interface Move {
  readonly Name: string;
  readonly From: { readonly Name: string };
  readonly To: { readonly Name: string };
  readonly Why: string;
}

/** Polling interval while waiting for the remaining task moves. */
const POLL_MS = 500;

export function addRebalanceFlags<F>(command: FleetCommand<F>) {
  return command
    .flag("--dry-run", "Only show which tasks would move, and why")
    .flag("-d, --detach", "Do not wait for the moves");
}

/**
 * Spreads tasks evenly over the nodes, and shows each move. `scope` limits the moves to one service
 * or to one target node. Ctrl-C ends the wait, not the moves.
 */
export async function rebalance(
  context: VerbContext,
  scope: { readonly service?: string; readonly node?: string },
  flags: RebalanceFlags,
): Promise<void> {
  const { client, env, print } = context;
  // Wait for reconnecting nodes, because a plan that left them out would be wrong.
  await settledNodes(context);
  if (flags.dryRun) {
    const query = { service: scope.service || undefined, node: scope.node || undefined };
    return showMoves(context, await client.get<Move[]>("/fleet/rebalance/plan", { query }));
  }
  const { ID, Plan, MovesPerMinute } = await client.post<
    { ID: string; Plan: Move[]; MovesPerMinute: number }
  >("/fleet/rebalance", {
    body: {
      ...(scope.service ? { Service: scope.service } : {}),
      ...(scope.node ? { Node: scope.node } : {}),
    },
  });
  showMoves(context, Plan);
  if (flags.detach || Plan.length === 0) return;
  env.stdout.write(
    `Moving up to ${MovesPerMinute} tasks per minute; each new task starts before the old one stops.\n`,
  );
  const done = await interruptible(
    env,
    (signal) =>
      poll(env, { everyMs: POLL_MS, signal }, async () => {
        const open = await client.get<RebalanceRequest[]>("/fleet/rebalance", { signal });
        return open.some((request) => request.ID === ID) ? AGAIN : true;
      }),
  );
  print(done ? "Done." : "Moving continues in the background.");
}

function showMoves({ env, print }: VerbContext, plan: readonly Move[]): void {
  if (plan.length === 0) {
    return print("Nothing to move: the spread is even, or tasks are already moving.");
  }
  show(env, {
    rows: [
      ["TASK", "FROM", "TO", "WHY"],
      ...plan.map((move) => [move.Name, move.From.Name, move.To.Name, move.Why]),
    ],
  });
}
