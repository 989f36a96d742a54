/**
 * Starts the moves that bring all of a stack's data to one node, and says what will happen. The
 * services that go to the target are "followers".
 */
import { FleetError } from "@/src/base/errors.ts";
import type { MoveContext } from "./move_ends.ts";
import { find } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { slotsOn } from "../../inventory/core/data_owners.ts";
import { checkStackExists, servicesOf, stackDatasets } from "../../inventory/core/stack_data.ts";
import { jobInTheWay } from "@/src/core/control/jobs.ts";
import { busyWith } from "@/src/model/job.ts";
import { maybeMoveHome } from "./project_moves.ts";
import { projectOf } from "@/src/model/stacks/project_home.ts";
import { visitorsAdvice } from "@/src/features/floating/model/app_address.ts";
import type { View } from "@/src/model/view.ts";
import { type OwnMove, type StackMove, startVolumeMoves } from "./stack_volume_moves.ts";
import { outsideWarnings } from "@/src/core/data/location/outside_containers.ts";
import { moveLines, subnetAdvice } from "./stack_move_lines.ts";
import { restOfProject } from "./rest_of_project.ts";
import type { StackMoveAnswer } from "../stack_move.model.ts";
import { projectWarning } from "../../inventory/core/inner_folders.ts";
import { movesOfStack, type MoveSource } from "../move_job.model.ts";

/**
 * Starts one move for each node that has data, unless any of them is refused. Data stays if a
 * global service uses it, or if several nodes have their own data under its name.
 * @throws FleetError not-found, conflict, unavailable
 */
export function moveStack(
  context: MoveContext,
  args: ControlArgs<"stack.move">,
): StackMoveAnswer {
  const answer = tryStackMove(context, args);
  if (answer.Problems.length > 0) throw new FleetError("conflict", answer.Problems.join("; "));
  return answer;
}

/**
 * Starts the moves that can start, and names all reasons why others cannot.
 * @param leaderMove given if the leader starts the move by itself
 */
export function tryStackMove(
  context: MoveContext,
  { name: stack, to }: ControlArgs<"stack.move">,
  leaderMove?: OwnMove,
): StackMoveAnswer {
  const { tx } = context;
  checkStackExists(tx, stack);
  const target = find(tx, "node", to);
  const data = stackDatasets(tx, stack);
  const [running] = movesOfStack(tx, stack);
  const request: StackMove = { stack, to, target, data, running, leaderMove };

  const obstacles = obstaclesOfStack(tx, request);
  const started = startVolumeMoves(context, request, obstacles);
  const nodeMoves = movesOfStack(tx, stack).flatMap(({ Sources }) => Sources);
  const Moves = nodeMoves.map(({ ID, Names }) => ({ ID, Names }));

  const servicesWithData = data.flatMap(({ slots }) => slots.map(serviceOfSlot));
  const unbound = unboundServices(tx, stack, servicesWithData);
  const dataFollowers = servicesUsing(tx, nodeMoves);
  const lines = moveLines(tx, nodeMoves, dataFollowers, target);
  const withoutData = restOfProject(context, { stack, target, Moves, servicesWithData });
  // If data moves, the end of its last move changes the home.
  if (Moves.length === 0 && withoutData.Project) maybeMoveHome(tx, stack, to);
  lines.push(...withoutData.Lines);
  if (lines.length > 0) {
    lines.push(...unbound.map((name) => `service ${name}: has no data to follow`));
  }
  // A warning of the plan names a part that cannot move, and needs consent. A project does move.
  lines.push(...nodeMoves.flatMap(({ Names, From }) => projectWarning(tx, Names, From) ?? []));
  const homeFollowers = withoutData.Project?.Followers ?? [];
  lines.push(...adviceLines(tx, request, [...dataFollowers, ...homeFollowers].sort()));
  return {
    ...withoutData,
    Moves,
    Lines: lines,
    Warnings: [...started.warnings, ...withoutData.Warnings],
    Problems: [...new Set([...obstacles, ...started.problems])],
  };
}

/** What a person must know or do, so that the followers work on the target as they did before. */
function adviceLines(tx: Transaction, request: StackMove, followers: string[]): string[] {
  const { stack, target } = request;
  const lines: string[] = [];
  for (const name of followers) {
    const forVisitors = visitorsAdvice(tx, name, target, followers);
    if (forVisitors) lines.push(forVisitors);
  }
  return [
    ...lines,
    ...subnetAdvice(tx, stack, target),
    ...outsideWarnings(tx, stack, nodeName(target)),
  ];
}

/** The reasons against the move that do not depend on any volume. */
function obstaclesOfStack(tx: Transaction, { stack, target }: StackMove): string[] {
  const obstacles: string[] = [];
  if ((target.Spec.Availability ?? "active") !== "active") {
    const name = nodeName(target);
    obstacles.push(`${name} takes no tasks: fleet node update --availability active ${name}`);
  }
  const job = jobInTheWay(tx, stack, "move");
  if (job) obstacles.push(busyWith(job).message);
  return obstacles;
}

/** The names of the services whose data moves. */
function servicesUsing(view: View, moves: readonly MoveSource[]): string[] {
  const slots = moves.flatMap((move) =>
    move.Names.flatMap((name) => slotsOn(view, name, move.From))
  );
  return [...new Set(slots.map(serviceOfSlot))];
}

/** The names of the services that neither data nor a project binds to a node. */
function unboundServices(view: View, stack: string, servicesWithData: readonly string[]): string[] {
  return servicesOf(view, stack)
    .filter((service) => !projectOf(service.Spec))
    .map((service) => service.Spec.Name!)
    .filter((name) => !servicesWithData.includes(name));
}
