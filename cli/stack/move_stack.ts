/** Moves one stack to a node, for `fleet stack move` and `fleet stack home`. */
import { FleetError } from "@/src/base/errors.ts";
import { nodeReference } from "@/src/client/nodes.ts";
import type { MoveResult } from "@/src/model/data/volume.ts";
import { confirm } from "../confirm.ts";
import { firstStopMs, movedText, moveJob } from "../jobs/data_jobs.ts";
import { followJob } from "../jobs/follow.ts";
import { tasksBefore, untilRunningAgain } from "../jobs/running_again.ts";
import { warnOfFailure } from "../several.ts";
import type { VerbContext } from "../verb.ts";
import { showPlan, stackPath } from "./follow_data.ts";
import type { StackMoveAnswer } from "@/src/features/volumes/moves/stack_move.model.ts";

interface MoveFlags {
  readonly dryRun?: boolean | undefined;
  readonly detach?: boolean | undefined;
  readonly yes?: boolean | undefined;
}

/** Shows the plan, carries it out, and returns the exit code. @throws if the move is refused */
export async function moveStack(
  context: VerbContext,
  stack: string,
  node: string,
  { dryRun, detach, yes }: MoveFlags,
): Promise<number> {
  const { client, env, print } = context;
  const Node = await nodeReference(client, node);
  const ask = (DryRun: boolean) =>
    client.post<StackMoveAnswer>(`${stackPath(stack)}/move`, { body: { Node, DryRun } });
  const plan = await ask(true);
  showPlan(context, plan);
  const stays = plan.Warnings.length > 0;
  if (plan.Moves.length === 0 && !plan.Project?.Followers.length) {
    if (stays) throw new FleetError("conflict", `no part of ${stack} can move`);
    if (plan.Project) {
      if (!dryRun) await ask(false);
      print(
        `${stack} ${dryRun ? "would start" : "starts"} on ${node} from now on: that is its home`,
      );
    } else print(`${stack} has no data on other nodes than ${node}`);
    return 0;
  }
  if (dryRun) return 0;
  if (stays) await confirm(env, `Move the rest of ${stack}?`, yes);
  const before = detach ? [] : await tasksBefore(context);
  const { Moves, Project } = await ask(false);
  if (detach) return 0;
  let code = 0;
  const results: MoveResult[] = [];
  for (const { ID, Names } of Moves) {
    try {
      const result = await followJob(context, moveJob(context, Names, ID, stack));
      print(movedText(Names, node, result));
      results.push(result);
    } catch (error) {
      warnOfFailure(context, error);
      code = 1;
    }
  }
  const names = Moves.flatMap(({ Names }) => Names);
  if (code) return code;
  const done = Moves.length > 0 ? "the data has moved" : `${stack} is moving to ${node}`;
  const move = { project: Project, stoppedMs: firstStopMs(results) };
  return await untilRunningAgain(context, before, names, done, move) ? 0 : 1;
}
