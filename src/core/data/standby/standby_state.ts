/**
 * Works out whether an app could start on another node if its own were lost. `fleet stack standby`,
 * `fleet status` and the list of problems all ask here.
 */
import { dataNames } from "../../../model/data/task_data.ts";
import type { Volume } from "../../../model/data/volume.ts";
import { type Node, nodeName } from "../../../model/nodes/node.ts";
import { servicesMounting } from "../../../model/relations.ts";
import { projectOf } from "../../../model/stacks/project_home.ts";
import { type AppStandby, standbyOf } from "../../../model/stacks/standby.ts";
import type {
  PreparingStandby,
  StandbyFailover,
  StandbyObstacle,
  StandbyState,
} from "../../../model/stacks/standby_state.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { View } from "../../../model/view.ts";
import { fitOfTasks } from "../../scheduler/fit.ts";
import { type CopiedSet, copiedSets, setsOfApp, strangerOn } from "../failover/copied_sets.ts";
import { isHeldByUpdate } from "../failover/failovers.ts";
import { leasedMs } from "../failover/stopped_writers.ts";
import { placeOn, slotsWithDataOn } from "../location/places.ts";
import { serviceOfSlot, STACK_LABEL } from "../location/task_data.ts";
import { nameOfNode, nameOfPlace } from "../waits/phrases.ts";
import { imageOfTask } from "./app_tasks.ts";
import { paceOfSet } from "./copy_pace.ts";
import { failoverMode, lossOf, waitingMs } from "./failover_mode.ts";
import { equipmentObstacles, standbyObstacles } from "./obstacles.ts";
import {
  type AppLoad,
  appLoad,
  chooseStandbyNode,
  copyTimeOn,
  otherNodes,
} from "./standby_node.ts";

/** A large cluster has a reason for each node, and the first ones are enough to act on. */
const MAX_REASONS = 8;

/** @param sets the result of `copiedSets`, which a caller with many apps computes once */
export function standbyState(
  view: View,
  app: string,
  nowMs: number,
  sets?: readonly CopiedSet[],
): StandbyState {
  const standby = standbyOf(view, app);
  if (!standby) return { State: "off" };
  const allSets = sets ?? copiedSets(view);
  const load = appLoad(view, app, allSets);
  const appObstacles = [
    ...dataObstacles(view, setsOfApp(allSets, app)),
    ...sourceObstacles(view, load),
  ];
  if (appObstacles.length > 0) return prevented(appObstacles);
  const node = chooseStandbyNode(view, load);
  if (!node) return prevented(reasonsOfAllNodes(view, load));
  return stateOn(view, { load, node, standby }, nowMs);
}

function prevented(reasons: readonly StandbyObstacle[]): StandbyState {
  // A device is the same reason on every node.
  const distinct = new Map(reasons.map((reason) => [JSON.stringify(reason), reason]));
  return { State: "prevented", Reasons: [...distinct.values()].slice(0, MAX_REASONS) };
}

/** Why the app's data cannot fail over as one, to whichever node. */
function dataObstacles(view: View, sets: readonly CopiedSet[]): StandbyObstacle[] {
  if (sets.length > 1) {
    return [{ Kind: "data-apart", Nodes: sets.map((set) => nameOfSource(view, set)).sort() }];
  }
  const [set] = sets;
  return set ? set.names.flatMap((name) => volumeObstacles(view, set, name)) : [];
}

/** The name of the node with the set's data, also after that node was removed. */
function nameOfSource(view: View, { names, from }: CopiedSet): string {
  const place = placeOn(view.get("volume", names[0]!), from);
  return place ? nameOfPlace(view, place) : nameOfNode(view, from);
}

/** A volume is in the way if it is missing, or if an app without a standby uses it too. */
function volumeObstacles(view: View, set: CopiedSet, Name: string): StandbyObstacle[] {
  const volume = view.get("volume", Name)!;
  if (placeOn(volume, set.from)?.GoneAt) {
    return [{ Kind: "data-missing", Node: nameOfSource(view, set), Name }];
  }
  const staysBehind = (app: string) => !set.apps.includes(app) && !standbyOf(view, app);
  return appsUsing(view, volume, set.from).filter(staysBehind)
    .map((App) => ({ Kind: "shared-data", Name, App }));
}

/** The app of each replicated service that mounts the volume and has its data on the node. */
function appsUsing(view: View, volume: Volume, nodeId: string): string[] {
  const serviceNames = slotsWithDataOn(volume, nodeId).map(serviceOfSlot);
  return servicesMounting(view, volume.ID)
    .filter(({ Spec }) => Spec.Mode?.Replicated && serviceNames.includes(Spec.Name!))
    .map(({ Spec }) => Spec.Labels?.[STACK_LABEL])
    .filter((app) => app !== undefined);
}

/** Why the app's present node cannot send copies. */
function sourceObstacles(view: View, load: AppLoad): StandbyObstacle[] {
  const source = view.get("node", load.from ?? "");
  return source ? equipmentObstacles(source, load) : [];
}

function reasonsOfAllNodes(view: View, load: AppLoad): StandbyObstacle[] {
  const nodes = otherNodes(view, load);
  if (nodes.length === 0) return [{ Kind: "no-second-machine" }];
  return nodes.flatMap((node): StandbyObstacle[] => {
    const obstacles = standbyObstacles(view, load, node);
    // A node without obstacles was passed over because it has other data under the same names.
    return obstacles.length > 0 ? obstacles : [{ Kind: "name-taken", Node: nodeName(node) }];
  });
}

/** An app, its standby, and the node that can run it. */
interface Choice {
  readonly load: AppLoad;
  readonly standby: AppStandby;
  readonly node: Node;
}

/** How far the preparation of the chosen node has come. */
function stateOn(view: View, choice: Choice, nowMs: number): StandbyState {
  const { load, node, standby } = choice;
  const Container = load.set && strangerOn(view, load.set, node.ID);
  if (Container) return prevented([{ Kind: "stranger", Node: nodeName(node), Container }]);
  const Problem = standby.Node?.NodeID === node.ID ? standby.Node.TakenPort : undefined;
  if (Problem !== undefined) return prevented([{ Kind: "taken-port", Problem }]);
  const Failover = failoverMode(view, load, nowMs);
  const Missing = missingParts(view, choice, Failover);
  const failures = Missing.flatMap((part) => failureOf(view, choice, part) ?? []);
  if (failures.length > 0) return prevented(failures);

  const CopiedAt = copyTimeOn(view, load, node);
  const common = { Node: nodeName(node), ...(CopiedAt !== undefined && { CopiedAt }) };
  if (Missing.length > 0) return { State: "preparing", ...common, Missing };
  const CopyProblem = failedCopy(view, load)?.CopyProblem;
  const pace = load.set && paceOfSet(view, load.set, node.ID);
  const EveryMs = Math.min(load.set?.plan.EveryMs ?? standby.EveryMs, pace?.everyMs ?? Infinity);
  const Stretch = pace?.stretch;
  const Loss = lossOf(view, load, Failover, nowMs);
  if (Loss && load.set && isHeldByUpdate(view, load.set)) {
    return prevented([{ Kind: "updating", Node: Loss.Node }]);
  }
  return {
    State: "ready",
    ...common,
    EveryMs,
    ...(Stretch && { Stretch }),
    Failover,
    ...(CopyProblem && { CopyProblem }),
    ...(maySpread(view, choice) && { MaySpread: true }),
    ...(Loss && { Loss }),
  };
}

/** Whether a service follows neither its project nor the copy, and fits on a further node. */
function maySpread(view: View, { load, node }: Choice): boolean {
  const followsProject = ({ ServiceID = "" }: Task) =>
    projectOf(view.get("service", ServiceID)?.Spec) !== undefined;
  const followsCopy = (task: Task) => dataNames(task).some((name) => load.names.includes(name));
  const unbound = load.tasks.filter((task) => !followsProject(task) && !followsCopy(task));
  const further = otherNodes(view, load).filter(({ ID }) => ID !== node.ID);
  return unbound.some((task) => further.some((other) => fitOfTasks(view, [task], other).fits));
}

type Part = PreparingStandby["Missing"][number];

/** What the failover needs and does not have yet. */
function missingParts(view: View, choice: Choice, failover: StandbyFailover): Part[] {
  const { load, node } = choice;
  const { set } = load;
  const missing: Part[] = [];
  if (set && copyTimeOn(view, load, node) === undefined) missing.push("copy");
  if (!hasAllImages(choice)) missing.push("images");
  if (set && failover.Kind === "automatic" && !hasLeaseForPlan(view, set)) missing.push("lease");
  return missing;
}

/** The stored result of pulling the images; undefined if it is about another node, or absent. */
const imageReport = ({ standby, node }: Choice): AppStandby["Node"] =>
  standby.Node?.NodeID === node.ID ? standby.Node : undefined;

function hasAllImages(choice: Choice): boolean {
  const images = imageReport(choice)?.Images;
  if (!images) return false;
  // The apps that share the data have their own lists of images.
  const { app, tasks } = choice.load;
  const appTasks = tasks.filter((task) => task.ServiceAnnotations?.Labels?.[STACK_LABEL] === app);
  return appTasks.every((task) => images.includes(imageOfTask(task)));
}

/**
 * Whether the data's node has confirmed a lease that ends within the standby's waiting time. The
 * lease makes that node stop the app when it is cut off, so that the app never runs twice.
 */
const hasLeaseForPlan = (view: View, set: CopiedSet): boolean =>
  leasedMs(view, set) === waitingMs(set);

/** Why a missing part does not come; undefined while nothing has failed. */
function failureOf(view: View, choice: Choice, part: Part): StandbyObstacle | undefined {
  const { load, node } = choice;
  const source = view.get("node", load.from ?? "");
  const sourceName = load.set ? nameOfSource(view, load.set) : "";
  if (part === "images") {
    const Problem = imageReport(choice)?.Problem;
    return Problem === undefined ? undefined : { Kind: "image", Node: nodeName(node), Problem };
  }
  if (part === "lease") {
    const Problem = source?.Lease?.Problem;
    return Problem === undefined ? undefined : { Kind: "no-lease", Node: sourceName, Problem };
  }
  // The missing part is the copy.
  if (!source || source.Status.State === "down") return { Kind: "never-copied", Node: sourceName };
  const { CopyProblem: Problem, CopyLacksRoom } = failedCopy(view, load) ?? {};
  if (Problem === undefined) return undefined;
  return { Kind: CopyLacksRoom ? "no-room" : "copy-failed", Problem };
}

/** The first of the app's volumes whose last copy has failed. */
const failedCopy = (view: View, { names }: AppLoad): Volume | undefined =>
  names.map((name) => view.get("volume", name)).find((volume) => volume?.CopyProblem);
