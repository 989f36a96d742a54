/** Starts the move of a stack's volumes and folders: one job, with a source for each node. */
import { FleetError, messageOf, withCause } from "@/src/base/errors.ts";
import { type MoveContext, storeMove } from "./move_ends.ts";
import { companions } from "@/src/core/data/failover/companions.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import { slotsOn } from "../../inventory/core/data_owners.ts";
import type { stackDatasets } from "../../inventory/core/stack_data.ts";
import { checkedMove } from "./volume_moves.ts";
import { maybeMoveHome } from "./project_moves.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { MoveCause } from "@/src/model/data/volume.ts";
import { recordOfProject } from "@/src/model/stacks/project_home.ts";
import type { View } from "@/src/model/view.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";
import { type MoveJob, movesOfStack, type MoveSource } from "../move_job.model.ts";
import { putJob } from "@/src/core/control/jobs.ts";
import { timeText } from "@/src/model/meta.ts";
import { compareText } from "@/src/base/compare_text.ts";

/** A move that the leader starts by itself takes only the data of the node `from`. */
export interface OwnMove {
  readonly from: string;
  readonly cause: MoveCause;
}

/** The request, and the state before any of its moves has started. */
export interface StackMove {
  readonly stack: string;
  readonly to: string;
  readonly target: Node;
  /** The stack's volumes and folders, once for each node that has them. */
  readonly data: ReturnType<typeof stackDatasets>;
  /** The stack's move that ran before this request, if there is one. */
  readonly running: MoveJob | undefined;
  /** Undefined if a person has asked for the move. */
  readonly leaderMove: OwnMove | undefined;
}

/**
 * Starts a move for all data that is not on the target yet. Data that must stay gets a warning.
 * @param obstacles the reasons against the whole move, which no part repeats
 */
export function startVolumeMoves(
  context: MoveContext,
  request: StackMove,
  obstacles: readonly string[],
): { warnings: Set<string>; problems: string[] } {
  const { tx } = context;
  const { to, leaderMove } = request;
  const warnings = new Set<string>();
  const problems: string[] = [];
  const refusals = new Set(obstacles);
  for (const { name, host, place } of request.data) {
    if (leaderMove && place.NodeID !== leaderMove.from) continue;
    const move = reservedMove(tx.get("volume", name));
    if (move && (move.Stack !== request.stack || move.To !== to)) {
      problems.push(
        `${dataTitle(name)} is being moved to ${nameOfNode(tx, move.To)}: wait for that`,
      );
    }
    // The data may also have begun to move in this loop, as a companion of other data.
    if (place.NodeID === to || move) continue;
    // One companion that must stay holds all of them.
    const reason = companions(tx, name, place.NodeID)
      .map((companion) => reasonToStay(tx, request, companion, place.NodeID))
      .find((found) => found !== undefined);
    if (reason !== undefined) {
      warnings.add(`${dataTitle(name)} stays on ${host}, because ${reason}`);
      continue;
    }
    const refusal = tryVolumeMove(context, request, name);
    // Companions are refused for the same reason, which is told once.
    if (refusal === undefined || refusals.has(refusal)) continue;
    refusals.add(refusal);
    problems.push(withCause(`${dataTitle(name)} cannot move`, refusal));
  }
  // A person who asks for a move that the leader has begun takes it over, so its `Cause` goes.
  if (request.running?.Cause) {
    const { Cause: _, ...job } = request.running;
    putJob(tx, { ...job, ...(leaderMove && { Cause: leaderMove.cause }) });
  }
  return { warnings, problems };
}

/** Why the data belongs to its node by its nature, if it does. */
function reasonToStay(
  view: View,
  request: StackMove,
  name: string,
  nodeId: string,
): string | undefined {
  if (request.data.filter((other) => other.name === name).length > 1) {
    return `several nodes have their own data of ${name}`;
  }
  if (slotsOn(view, name, nodeId).some((slot) => !isReplica(slot))) {
    return `a global service uses ${name}`;
  }
  return undefined;
}

/**
 * Starts the move of a volume and of its companions. Returns the message of a refusal, or undefined
 * if the move has started.
 */
function tryVolumeMove(
  context: MoveContext,
  request: StackMove,
  name: string,
): string | undefined {
  const { tx } = context;
  const { stack, to } = request;
  if (request.running) return `other data of ${stack} is being moved: wait for that`;
  // This transaction is thrown away. The project's node changes when the data has arrived.
  const attempt = new Transaction(tx, tx.nowMs);
  try {
    // A service that uses its machine's paths, devices or network is bound to the project's node.
    // It is no obstacle if the whole project moves.
    maybeMoveHome(attempt, stack, to);
    const cause = causeOf(tx, request);
    addToMove(context, request, checkedMove(attempt, { name, to, cause }));
    return undefined;
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    return messageOf(error);
  }
}

/** A person's move of an app that is away to its home is a return too. */
function causeOf(view: View, { stack, to, leaderMove }: StackMove): MoveCause | undefined {
  if (leaderMove) return leaderMove.cause;
  return recordOfProject(view, stack)?.Away?.HomeID === to ? "return" : undefined;
}

/** Adds data to the stack's job, or creates the job with it. */
function addToMove(
  { tx, nowMs, newId }: MoveContext,
  { stack, to, leaderMove }: StackMove,
  { From, Names }: Pick<MoveSource, "From" | "Names">,
): void {
  const [job] = movesOfStack(tx, stack);
  const ofNode = job?.Sources.find((source) => source.From === From);
  const source = {
    ID: ofNode?.ID ?? newId(),
    From,
    Names: [...ofNode?.Names ?? [], ...Names].sort(),
  };
  const otherSources = job?.Sources.filter((other) => other !== ofNode) ?? [];
  storeMove(tx, {
    ID: job?.ID ?? source.ID,
    Kind: "move",
    Stack: stack,
    StartedAt: timeText(nowMs),
    To: to,
    Sources: [...otherSources, source].sort((a, b) => compareText(a.Names[0]!, b.Names[0]!)),
    ...(leaderMove && { Cause: leaderMove.cause }),
    Step: "copy",
  });
}
