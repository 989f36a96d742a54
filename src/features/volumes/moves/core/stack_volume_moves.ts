/**
 * Starts the moves of a stack's volumes and folders, and merges them into one move for each source
 * node. The moves of all nodes are one job.
 */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { MoveContext } from "./move_context.ts";
import { companions } from "@/src/core/data/failover/companions.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { isReplica } from "@/src/model/data/volume_backup.ts";
import { slotsOn } from "../../inventory/core/data_owners.ts";
import type { stackDatasets } from "../../inventory/core/stack_data.ts";
import { moveVolume } from "./volume_moves.ts";
import { maybeMoveHome } from "./project_moves.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { MoveCause, Volume, VolumeMove } from "@/src/model/data/volume.ts";
import { recordOfProject } from "@/src/model/stacks/project_home.ts";
import type { View } from "@/src/model/view.ts";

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
  /** The names of all volumes in the cluster that were moving before this request. */
  readonly alreadyMoving: ReadonlySet<string>;
  /** Undefined if a person has asked for the move. */
  readonly leaderMove: OwnMove | undefined;
}

/** The one move that takes all of the stack's data from the node `from`. */
export interface NodeMove {
  readonly id: string;
  readonly from: string;
  readonly names: string[];
}

/** Starts a move for all data that is not on the target yet. Data that must stay gets a warning. */
export function startVolumeMoves(
  context: MoveContext,
  request: StackMove,
): { warnings: Set<string>; problems: string[] } {
  const { tx } = context;
  const { to, leaderMove } = request;
  const warnings = new Set<string>();
  const problems: string[] = [];
  const refusals = new Set<string>();
  for (const { name, host, place } of request.data) {
    if (leaderMove && place.NodeID !== leaderMove.from) continue;
    const move = tx.get("volume", name)!.Move;
    if (move && isOfOtherRequest(request, name, move)) {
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
    problems.push(`${dataTitle(name)} cannot move: ${refusal}`);
  }
  return { warnings, problems };
}

/** Whether the move ran before the request, which is no mere repetition: same stack, same target. */
function isOfOtherRequest(request: StackMove, name: string, move: VolumeMove): boolean {
  const isRepeated = move.Stack === request.stack && move.To === request.to;
  return request.alreadyMoving.has(name) && !isRepeated;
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
  const isStackMoving = [...request.alreadyMoving]
    .some((other) => tx.get("volume", other)!.Move!.Stack === stack);
  if (isStackMoving) return `other data of ${stack} is being moved: wait for that`;
  // A refused move must leave no trace, because the next ones would report it.
  const attempt = new Transaction(tx, tx.nowMs);
  try {
    // A service that uses its machine's paths, devices or network is bound to the project's node.
    // It is no obstacle if the whole project moves.
    maybeMoveHome(attempt, stack, to);
    const cause = causeOf(tx, request);
    const { id } = moveVolume({ ...context, tx: attempt }, { name, to, cause });
    // Only the moves are taken from the attempt. The project's node changes when the data has arrived.
    for (const { ID, Move } of [...attempt.all("volume")]) {
      if (Move?.ID === id) tx.update("volume", { ...tx.get("volume", ID)!, Move });
    }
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

/** Makes the stack's moves from one node a single move, which switches all of its data or none. */
export function mergeMovesByNode(tx: Transaction, request: StackMove): NodeMove[] {
  const { stack, alreadyMoving, leaderMove } = request;
  const isNew = (volume: Volume) => !alreadyMoving.has(volume.ID);
  const moving = [...tx.all("volume")]
    .filter((volume) => volume.Move && (volume.Move.Stack === stack || isNew(volume)))
    .sort((a, b) => a.ID < b.ID ? -1 : 1);
  const merged: NodeMove[] = [];
  for (const [from, volumes] of Map.groupBy(moving, (volume) => volume.Move!.From)) {
    // All get the id of the first move. `With` named the volume that a companion follows.
    // A person who asks for a move that the leader has begun takes it over, so its `Cause` goes.
    const { With: _with, Cause: _cause, ...firstMove } = volumes[0]!.Move!;
    const Move = { ...firstMove, Stack: stack, ...(leaderMove && { Cause: leaderMove.cause }) };
    for (const volume of volumes) {
      const wasBegunByLeader = volume.Move!.Cause !== undefined;
      if (isNew(volume) || wasBegunByLeader) tx.update("volume", { ...volume, Move });
    }
    merged.push({ id: firstMove.ID, from, names: volumes.map((volume) => volume.ID) });
  }
  return merged;
}
