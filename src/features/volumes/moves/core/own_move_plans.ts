/**
 * Plans the leader's own moves. Each plan tries the move of the stack in a transaction that nobody
 * has stored yet.
 */
import { compareText } from "@/src/base/compare_text.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { jobInTheWay } from "@/src/core/control/jobs.ts";
import { dataLeavingWithDrain } from "@/src/core/data/jobs/drain_moves.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { projectData } from "@/src/core/data/location/project_data.ts";
import { isAvailable } from "@/src/core/scheduler/filters.ts";
import { fitOfApp } from "@/src/core/scheduler/fit.ts";
import { straysOf } from "@/src/core/scheduler/gathering.ts";
import { hasDataToBring, mayHaveOwnWrites, moveCommand } from "@/src/core/scheduler/homecoming.ts";
import { isAllowedOn, lastNode } from "@/src/core/scheduler/project_home.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { getsAgentSocket } from "@/src/model/containers/bind_settings.ts";
import type { MoveCause } from "@/src/model/data/volume.ts";
import { isAwaited, type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { Service } from "@/src/model/services/service.ts";
import { recordOfProject } from "@/src/model/stacks/project_home.ts";
import { standbyNodeOf } from "@/src/model/stacks/standby.ts";
import type { View } from "@/src/model/view.ts";
import { hasKnownDataInTheWay } from "./arriving_parts.ts";
import { endMove } from "./move_ends.ts";
import { maybeMoveHome } from "./project_moves.ts";
import { tryStackMove } from "./stack_moves.ts";
import { movesOfStack } from "../move_job.model.ts";

/** A drain tries at most this many nodes for one app, the best first. */
const MAX_TARGETS = 10;

export interface Planning {
  readonly view: View;
  readonly nowMs: number;
  newId(): string;
}

export type MovePlan =
  /** The changes of `tx` start the move. */
  | { readonly kind: "ready"; readonly to: Node; readonly tx: Transaction }
  /** The move must wait for something that ends by itself, such as a deployment or a backup. */
  | { readonly kind: "busy" }
  | { readonly kind: "refused"; readonly problem: string };

/** Plans the move of an app with a standby off the node `from`. */
export function planDrainMove(planning: Planning, stack: string, from: string): MovePlan {
  const { view } = planning;
  const names = dataLeavingWithDrain(view, stack, from);
  if (isBusy(view, stack, names, from)) return { kind: "busy" };
  const nodes = rankedTargets(view, stack, names, from);
  // Only a person may set that old data aside, so the home is no target then.
  const home = nodes.find((node) => isHomeWithOldData(view, stack, node));
  const targets = nodes.filter((node) => node !== home).slice(0, MAX_TARGETS);
  let firstRefusal: MovePlan | undefined;
  for (const to of targets) {
    const plan = planDataMove(planning, { stack, from, to, cause: "drain" });
    if (plan.kind === "ready") return plan;
    firstRefusal ??= plan;
  }
  // After a change of leader, a node that has yet to report may be the one that suits.
  if ([...view.all("node")].some(isAwaited)) return { kind: "busy" };
  if (home) return oldDataRefusal(stack, home);
  return firstRefusal ?? { kind: "refused", problem: "no other node is active" };
}

/** Whether the app has left this node in a failover, and its data there may have writes of its own. */
function isHomeWithOldData(view: View, stack: string, node: Node): boolean {
  const away = recordOfProject(view, stack)?.Away;
  return node.ID === away?.HomeID && mayHaveOwnWrites(view, stack, away);
}

function oldDataRefusal(stack: string, home: Node): MovePlan {
  const name = nodeName(home);
  const command = moveCommand(stack, name);
  const problem = `${name} has its data from before the failover, which ${command} sets aside`;
  return { kind: "refused", problem };
}

/** Plans the return of an app from the node `from` to its home. */
export function planReturn(planning: Planning, stack: string, from: string, home: Node): MovePlan {
  const { view, nowMs } = planning;
  const names = projectData(view, stack).map(({ name }) => name);
  if (isBusy(view, stack, names, from) || !takesApps(home)) return { kind: "busy" };
  const plan = hasDataToBring(view, stack, home)
    ? planDataMove(planning, { stack, from, to: home, cause: "return" })
    : planMoveWithoutData(view, stack, home, nowMs);
  if (plan.kind !== "ready") return plan;
  const problem = whyPartStays({ ...planning, view: plan.tx }, stack, from, home);
  return problem === undefined ? plan : { kind: "refused", problem };
}

/** A node that has announced its shutdown starts no more tasks. */
const takesApps = (node: Node): boolean => isAvailable({ node }) && !node.Stopping;

/** Whether the stack, its data `names` or its node is in a state that ends by itself. */
function isBusy(view: View, stack: string, names: readonly string[], from: string): boolean {
  if (jobInTheWay(view, stack, "scheduled") !== undefined) return true;
  for (const name of names) {
    const volume = view.get("volume", name);
    const isFailingOver = placeOn(volume, from)?.Adopting;
    if (reservationOf(volume) || isFailingOver) return true;
  }
  // The node is about to reconnect, or has announced its stop.
  const source = view.get("node", from);
  return source !== undefined && (isAwaited(source) || source.Stopping !== undefined);
}

/**
 * The other active nodes. Prefers, most important first:
 * 1. nodes that suit the whole app
 * 2. nodes without other data in the way, which only a move by command sets aside
 * 3. the app's home
 * 4. the node of its standby
 * 5. nodes with copies of its data, because they need only the changes
 */
function rankedTargets(view: View, stack: string, names: readonly string[], from: string): Node[] {
  const homeId = recordOfProject(view, stack)?.Away?.HomeID;
  const copies = names.flatMap((name) => view.get("volume", name)!.Copies ?? []);
  const standbyId = standbyNodeOf(view, stack)?.ID;
  const candidates = [...view.all("node")]
    .filter((node) => node.ID !== from && takesApps(node))
    .map((node) => ({
      node,
      fits: Number(fitOfApp(view, stack, node).fits),
      isFree: Number(!names.some((name) => hasKnownDataInTheWay(view, name, node.ID))),
      isHome: Number(node.ID === homeId),
      isStandby: Number(node.ID === standbyId),
      copies: copies.filter(({ NodeID, From }) => NodeID === node.ID && From === from).length,
    }));
  candidates.sort((a, b) =>
    b.fits - a.fits || b.isFree - a.isFree || b.isHome - a.isHome || b.isStandby - a.isStandby ||
    b.copies - a.copies ||
    compareText(nodeName(a.node), nodeName(b.node))
  );
  return candidates.map(({ node }) => node);
}

interface DataMove {
  readonly stack: string;
  readonly from: string;
  readonly to: Node;
  readonly cause: MoveCause;
}

function planDataMove(planning: Planning, { stack, from, to, cause }: DataMove): MovePlan {
  const { view, nowMs, newId } = planning;
  const tx = new Transaction(view, nowMs);
  try {
    const answer = tryStackMove({ tx, nowMs, newId }, { name: stack, to: to.ID }, { from, cause });
    if (answer.Problems.length === 0 && answer.Moves.length > 0) return { kind: "ready", to, tx };
    const reasons = answer.Problems.length > 0 ? answer.Problems : answer.Warnings;
    return { kind: "refused", problem: reasons.join("; ") || "its data belongs to another stack" };
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    return { kind: "refused", problem: messageOf(error) };
  }
}

function planMoveWithoutData(view: View, stack: string, to: Node, nowMs: number): MovePlan {
  const tx = new Transaction(view, nowMs);
  maybeMoveHome(tx, stack, to.ID);
  return { kind: "ready", to, tx };
}

/**
 * Why the return that has begun in the view would split the app; undefined if all of it follows.
 * Services that could not run at home before are no obstacle.
 */
function whyPartStays(
  { view, nowMs, newId }: Planning,
  stack: string,
  from: string,
  home: Node,
): string | undefined {
  // This transaction shows the state after the move, and is thrown away.
  const after = new Transaction(view, nowMs);
  for (const { ID: id } of movesOfStack(view, stack)) {
    endMove({ tx: after, nowMs, newId }, { id, result: {} });
  }
  // A stray is a service on another node than the home. If it must stay there, `reason` says why.
  for (const { service, reason } of straysOf(after, stack, home, nowMs)) {
    if (reason === undefined || lastNode(view, service) !== from) continue;
    if (belongsOn(service, home)) {
      return `${service.Spec.Name} would stay behind, because ${reason}`;
    }
  }
  return undefined;
}

/** False if the service's constraints exclude the node, or if it needs a manager's API socket. */
function belongsOn(service: Service, node: Node): boolean {
  const needsManager = getsAgentSocket(service.Spec.TaskTemplate?.ContainerSpec);
  return isAllowedOn(service, node) && (node.Role === "manager" || !needsManager);
}
