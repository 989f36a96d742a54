/**
 * Predicts what the move of a stack means for its services without data. Under Compose's rules they
 * run on the project's node, so they follow if that node becomes the target.
 */
import { endMove, type MoveContext } from "./move_ends.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { maybeMoveHome } from "./project_moves.ts";
import { straysOf } from "@/src/core/scheduler/gathering.ts";
import { isAllowedOn } from "@/src/core/scheduler/project_home.ts";
import { MACHINE_LABEL } from "@/src/model/containers/bind_settings.ts";
import { recordOfProject } from "@/src/model/stacks/project_home.ts";
import { servicesOfProject } from "@/src/model/relations.ts";
import type { View } from "@/src/model/view.ts";
import { stoppedLine } from "./stack_move_lines.ts";
import type { StackMoveAnswer } from "../stack_move.model.ts";

interface StartedMoves extends Pick<StackMoveAnswer, "Moves"> {
  readonly stack: string;
  readonly target: Node;
  readonly servicesWithData: readonly string[];
}

/** What the answer says about one service. A warning asks a person to act or to check. */
interface Outcome {
  readonly kind: "follows" | "stays" | "stays-with-warning";
  readonly service: string;
  readonly text: string;
}

/** A service on another node than the target. If it must stay there, `reason` says why. */
type Stray = ReturnType<typeof straysOf>[number];

/**
 * Says what the project's services without data do once the moves have ended. The result has
 * `Project` only if the project's home must become the target.
 */
export function restOfProject(
  context: MoveContext,
  { stack, target, Moves, servicesWithData }: StartedMoves,
): Pick<StackMoveAnswer, "Lines" | "Warnings" | "Project"> {
  if (servicesOfProject(context.tx, stack).length === 0) return { Lines: [], Warnings: [] };
  // This transaction shows the state after the moves, and is thrown away.
  const after = new Transaction(context.tx, context.tx.nowMs);
  for (const move of Moves) endMove({ ...context, tx: after }, { id: move.ID, result: {} });
  const canMoveHome = maybeMoveHome(after, stack, target.ID);

  const outcomes = straysOf(after, stack, target, after.nowMs)
    .filter(({ service }) => !servicesWithData.includes(service.Spec.Name ?? ""))
    .map((stray) => outcomeOf(after, stray, target));
  const isWarning = ({ kind }: Outcome) => kind === "stays-with-warning";
  const report = {
    Lines: outcomes.filter((outcome) => !isWarning(outcome)).map(({ text }) => text),
    Warnings: outcomes.filter(isWarning).map(({ text }) => text),
  };
  if (!canMoveHome || !mustMoveHome(context.tx, stack, target, outcomes)) return report;
  const Followers = outcomes.filter(({ kind }) => kind === "follows").map(({ service }) => service);
  return { ...report, Project: { NodeID: target.ID, Followers } };
}

function outcomeOf(after: View, stray: Stray, target: Node): Outcome {
  const { reason, command } = stray;
  const service = stray.service.Spec.Name ?? "";
  // The label marks a service that uses something of its machine, such as `host-gateway`.
  const usesMachine = stray.service.Spec.Labels?.[MACHINE_LABEL] !== undefined;
  if (reason === undefined) {
    const targetName = nodeName(target);
    const ending = usesMachine ? ", and then uses that machine" : "";
    const text = stoppedLine(after, service, targetName) ??
      `service ${service}: starts on ${targetName}${ending}`;
    return { kind: "follows", service, text };
  }
  const warning = `service ${service} stays behind, because ${reason}`;
  if (command !== undefined) {
    return { kind: "stays-with-warning", service, text: `${warning}: first run ${command}` };
  }
  // The other services may reach it only on their own machine.
  if (usesMachine && isAllowedOn(stray.service, target)) {
    return { kind: "stays-with-warning", service, text: warning };
  }
  return { kind: "stays", service, text: `service ${service}: stays behind, because ${reason}` };
}

/** Whether the target must be stored as the project's home. */
function mustMoveHome(
  before: View,
  stack: string,
  target: Node,
  outcomes: readonly Outcome[],
): boolean {
  if (outcomes.some(({ kind }) => kind === "follows")) return true;
  const project = recordOfProject(before, stack);
  // A project that runs on the target only as a guest, as after a failover, settles there.
  if (project?.NodeID === target.ID) return project.Away !== undefined;
  // No service follows, so the home changes only if none stays behind either.
  return outcomes.length === 0;
}
