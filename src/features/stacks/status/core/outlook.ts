/**
 * Works out what happens to an app if one node loses its power now. Each task on that node has its
 * own fate, and the worst fate is the app's.
 */
import { shellWord } from "@/src/base/shell_words.ts";
import type { CopiedSet } from "@/src/core/data/failover/copied_sets.ts";
import { isHeldByUpdate } from "@/src/core/data/failover/failovers.ts";
import { staysWithData } from "@/src/core/data/location/task_data.ts";
import { foundData, type Whereabouts } from "@/src/core/data/location/whereabouts.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { mayMove } from "@/src/core/orchestrator/restart.ts";
import { fitOfApp, misfitText } from "@/src/core/scheduler/fit.ts";
import { runsAgainAfterMs } from "@/src/model/cluster/loss_times.ts";
import { isScratch } from "@/src/model/data/task_data.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { projectOf } from "@/src/model/stacks/project_home.ts";
import { standbyNodeOf } from "@/src/model/stacks/standby.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { hasImageElsewhere, imageWithout } from "@/src/features/images/model/image_elsewhere.ts";
import { type Fate, type Loss, MAX_NAMED_MACHINES, type Obstacle } from "../app_status.model.ts";
import { type App, serviceName } from "./apps.ts";
import type { CopyOutlook } from "./copy_outlook.ts";
import { fitAfterLoss } from "@/src/core/data/standby/shared_room.ts";

/** The cluster without the node `deadId`. */
export interface Death {
  readonly view: View;
  readonly deadId: string;
  /** What is left of the managers. `one-of-two` can go on alone, if a person says so. */
  readonly managers: "majority" | "one-of-two" | "no-majority" | "only-manager" | "only-machine";
  /** The other nodes that take new tasks, sorted by name. */
  readonly survivors: readonly Node[];
  /** The set of a volume or folder on the dead node; undefined if it gets no copies. */
  setOf(name: string): CopiedSet | undefined;
  copyOf(set: CopiedSet): CopyOutlook | undefined;
}

const WORST_FIRST: readonly Fate["Kind"][] = [
  "starts-empty",
  "stays-down",
  "needs-person",
  "fails-over",
  "moves",
  "keeps-running",
];

export const worstFirst = (a: Fate, b: Fate): number =>
  WORST_FIRST.indexOf(a.Kind) - WORST_FIRST.indexOf(b.Kind);

/**
 * @param lost the app's tasks on the dead node whose service runs nowhere else
 * @param otherIds the app's other nodes
 */
export function fateOfApp(
  death: Death,
  app: App,
  lost: readonly Task[],
  otherIds: readonly string[],
): Fate {
  if (lost.length === 0) return { Kind: "keeps-running", On: namesOf(death.view, otherIds) };
  if (death.managers !== "majority" && death.managers !== "one-of-two") {
    return staysDown({ Kind: death.managers });
  }
  const needs = lost.map((task) => ({ task, data: dataOnDeadNode(death, task) }));
  const ofData = needs.filter(({ data }) => data.length > 0)
    .map(({ task, data }) => fateWithData(death, app, task, data));
  const others = needs.filter(({ data }) => data.length === 0).map(({ task }) => task);
  const ofOthers = others.length === 0 || followsItsData(death, app, ofData)
    ? []
    : fatesWithoutData(withStandbyOnly(death, app, others), others);
  // Of two equal fates the first is told, and a task with data explains more.
  const fate = [...ofData, ...ofOthers].sort(worstFirst).reduce(joined);
  if (death.managers === "one-of-two") return withoutLeader(app, fate);
  return withImageCondition(death, app, lost, fate);
}

/** Names an image that the other machine may fail to get. A standby has its own check of the images. */
function withImageCondition(
  { view, deadId }: Death,
  app: App,
  lost: readonly Task[],
  fate: Fate,
): Fate {
  if (fate.Kind !== "moves" && fate.Kind !== "fails-over") return fate;
  if (app.kind === "stack" && standbyNodeOf(view, app.name)) return fate;
  // A node without a store of images gives the cluster no copies, so a missing copy shows nothing.
  if (!view.get("node", deadId)?.Description?.Images) return fate;
  const unproven = lost.map(({ ServiceID = "" }) => view.get("service", ServiceID)!)
    .find((service) => imageWithout(view, service, deadId) === "unproven");
  const image = unproven?.Spec.TaskTemplate?.ContainerSpec?.Image;
  return image ? { ...fate, IfPulled: withoutDigest(image) } : fate;
}

/** The second of two managers moves nothing until a person lets it continue alone. */
function withoutLeader(app: App, fate: Fate): Fate {
  if (fate.Kind !== "moves" && fate.Kind !== "starts-empty") return fate;
  if (app.kind === "service" || fate.Kind === "starts-empty") {
    return staysDown({ Kind: "no-majority" });
  }
  return { Kind: "needs-person", To: fate.To, Command: failoverCommand(app) };
}

const failoverCommand = ({ name }: App): string => `fleet stack failover ${name}`;

const staysDown = (Obstacle: Obstacle): Fate => ({ Kind: "stays-down", Obstacle });

const namesOf = (view: View, ids: readonly string[]): string[] =>
  ids.slice(0, MAX_NAMED_MACHINES).map((id) => nameOfNode(view, id));

/** The task's volumes and folders that no other node has. */
function dataOnDeadNode({ view, deadId }: Death, task: Task): Whereabouts[] {
  return foundData(view, task, (name) => view.get("volume", name))
    .filter(({ places }) => places.every(({ NodeID, Shared }) => NodeID === deadId && !Shared));
}

/** Whether the data fails over to a node that suits the whole stack, which then goes along. */
function followsItsData({ view, deadId }: Death, app: App, ofData: readonly Fate[]): boolean {
  const [name] = ofData.flatMap((fate) => "Loss" in fate ? fate.To : []);
  const [node] = name === undefined ? [] : view.nodesNamed(name);
  return app.kind === "stack" && node !== undefined && fitOfApp(view, app.name, node).fits &&
    app.services.every((service) => hasImageElsewhere(view, service, deadId));
}

/**
 * A project with a standby starts on the standby's node, if that can take its tasks. Services that
 * spread, as under Swarm's rules, start on any node.
 */
function withStandbyOnly(death: Death, app: App, tasks: readonly Task[]): Death {
  const followsProject = ({ ServiceID = "" }: Task) =>
    projectOf(death.view.get("service", ServiceID)?.Spec) !== undefined;
  if (!tasks.some(followsProject)) return death;
  const standbyId = app.kind === "stack" ? standbyNodeOf(death.view, app.name)?.ID : undefined;
  const survivors = death.survivors.filter(({ ID }) => ID === standbyId);
  return "To" in startOn(death, tasks, survivors) ? { ...death, survivors } : death;
}

/** The tasks stay together if a node suits them all. Otherwise each finds its own node. */
function fatesWithoutData(death: Death, tasks: readonly Task[]): Fate[] {
  const together = startOn(death, tasks, death.survivors);
  const starts = "To" in together
    ? [together]
    : tasks.map((task) => startOn(death, [task], death.survivors));
  return starts.map((start) =>
    "To" in start
      ? { Kind: "moves", ...start, AfterMs: runsAgainAfterMs(death.view) }
      : staysDown(start)
  );
}

function fateWithData(death: Death, app: App, task: Task, needed: readonly Whereabouts[]): Fate {
  const { view } = death;
  const uncopied = needed.filter(({ data }) => !death.setOf(data.name));
  const set = needed.map(({ data }) => death.setOf(data.name)).find(Boolean);
  if (!staysWithData(view, task)) {
    const fate = fatesWithoutData(death, [task])[0]!;
    const losesData = needed.some(({ data }) => !isScratch(data));
    return fate.Kind === "moves" && losesData ? { ...fate, Kind: "starts-empty" } : fate;
  }
  if (set && uncopied.length === 0) return fateWithCopy(death, app, task, set);
  // A project's folder, such as `./config`, has no record if no task writes to it.
  const [Folder] = uncopied.map(({ data }) => data.name);
  const isOnlyFolder = uncopied.every(({ data }) => !view.get("volume", data.name));
  if (!isOnlyFolder) return staysDown({ Kind: "no-copy" });
  return staysDown({ Kind: "only-folder", Service: nameOfService(view, task), Folder: Folder! });
}

function fateWithCopy(death: Death, app: App, task: Task, set: CopiedSet): Fate {
  if (isHeldByUpdate(death.view, set)) return staysDown({ Kind: "updating" });
  const copy = death.copyOf(set);
  if (!copy) return staysDown({ Kind: "copy-not-ready" });
  const start = startOn(death, [task], death.survivors.filter(({ ID }) => ID === copy.nodeId));
  if ("Kind" in start) return staysDown(start);
  if (!copy.canRunApps) return staysDown({ Kind: "standby-not-ready" });
  if (copy.waitMs !== "never" && death.managers === "majority") {
    const AfterMs = runsAgainAfterMs(death.view, copy.waitMs);
    return { Kind: "fails-over", ...start, AfterMs, Loss: copy.loss };
  }
  if (app.kind === "service" && death.managers !== "majority") {
    return staysDown({ Kind: "no-majority" });
  }
  const Command = app.kind === "stack"
    ? failoverCommand(app)
    : `fleet volume use-copy ${shellWord(set.names[0]!)}`;
  return { Kind: "needs-person", ...start, Command, Loss: copy.loss };
}

/** The first few of `nodes` on which the tasks could start together, or why they could not. */
function startOn(
  { view, deadId }: Death,
  tasks: readonly Task[],
  nodes: readonly Node[],
): { readonly To: readonly string[] } | Obstacle {
  for (const task of tasks) {
    const service = view.get("service", task.ServiceID ?? "")!;
    const Service = serviceName(service);
    const isGlobal = task.Slot === undefined;
    if (isGlobal || !mayMove(service)) return { Kind: "never-replaced", Service };
    if (!hasImageElsewhere(view, service, deadId)) return { Kind: "only-image", Service };
  }
  const To: string[] = [];
  let Reason: string | undefined;
  for (const node of nodes) {
    const fit = fitAfterLoss(view, tasks, node);
    if (fit.fits) To.push(nodeName(node));
    else Reason ??= misfitText(fit);
    if (To.length === MAX_NAMED_MACHINES) break;
  }
  if (To.length > 0) return { To };
  return Reason === undefined ? { Kind: "no-active-machine" } : { Kind: "no-fit", Reason };
}

const nameOfService = (view: View, task: Task): string =>
  serviceName(view.get("service", task.ServiceID ?? "")!);

/** Adds a fate that is no worse to `worst`: the longer wait, the larger loss, its machines. */
function joined(worst: Fate, other: Fate): Fate {
  if (worst.Kind === "moves" && other.Kind === "moves") {
    return { ...worst, To: union(worst.To, other.To) };
  }
  if (!("Loss" in worst && worst.Loss && "Loss" in other && other.Loss)) return worst;
  const both = { ...worst, To: union(worst.To, other.To), Loss: larger(worst.Loss, other.Loss) };
  if (both.Kind !== "fails-over" || other.Kind !== "fails-over") return both;
  return { ...both, AfterMs: Math.max(both.AfterMs, other.AfterMs) };
}

const union = (a: readonly string[], b: readonly string[]): string[] =>
  [...new Set([...a, ...b])].sort().slice(0, MAX_NAMED_MACHINES);

function larger(a: Loss, b: Loss): Loss {
  const CopyAt = a.CopyAt < b.CopyAt ? a.CopyAt : b.CopyAt;
  const loss = { ...(a.UpToMs > b.UpToMs ? a : b), CopyAt };
  return a.IsGrowing || b.IsGrowing ? { ...loss, IsGrowing: true } : loss;
}
