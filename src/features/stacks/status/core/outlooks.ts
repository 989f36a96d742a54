/** Lets each node die in turn, and collects what happens to the apps that run on it. */
import { perObject } from "@/src/base/per_object.ts";
import type { CopiedSet } from "@/src/core/data/failover/copied_sets.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { isGone, isLive, isStopping } from "@/src/core/orchestrator/slots.ts";
import { isAwaited, type Node, nodeName } from "@/src/model/nodes/node.ts";
import { isRunning } from "@/src/model/services/service_status.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { MAX_OUTLOOKS, type Outlook } from "../app_status.model.ts";
import type { App } from "./apps.ts";
import { copyOutlook } from "./copy_outlook.ts";
import { type Death, fateOfApp, worstFirst } from "./outlook.ts";
import { isShutOut } from "@/src/model/upgrade/format.ts";

/** The part of an app that runs on one node. */
interface Share {
  readonly app: App;
  readonly nodeId: string;
  /** Its tasks there whose service runs on no other node. */
  readonly lost: readonly Task[];
  readonly otherIds: readonly string[];
}

interface Circumstances {
  readonly nowMs: number;
  /** All data that gets standby copies. */
  readonly sets: readonly CopiedSet[];
  /** The nodes that do not answer, although the store has them as ready. */
  readonly silentIds: ReadonlySet<string>;
}

/** The outlooks of each app, the worst first. An app without tasks has none. */
export function outlooksOf(
  view: View,
  apps: readonly App[],
  { nowMs, sets, silentIds }: Circumstances,
): Map<App, Outlook[]> {
  const active = [...view.all("node")].filter((node) => takesTasks(node) && !silentIds.has(node.ID))
    .sort((a, b) => nodeName(a) < nodeName(b) ? -1 : 1);
  const setByData = indexByData(sets);
  const copyOf = perObject((set: CopiedSet) => copyOutlook(view, set, nowMs));
  const managersAfter = managersAfterDeath(view, silentIds);
  const outlooks = new Map<App, Outlook[]>(apps.map((app) => [app, []]));
  const shares = apps.flatMap((app) => sharesOf(view, app));
  for (const [deadId, onNode] of Map.groupBy(shares, ({ nodeId }) => nodeId)) {
    const death: Death = {
      view,
      deadId,
      managers: managersAfter(deadId),
      survivors: active.filter(({ ID }) => ID !== deadId),
      setOf: (name) => setByData.get(`${deadId} ${name}`),
      copyOf,
    };
    const Machine = nameOfNode(view, deadId);
    for (const { app, lost, otherIds } of onNode) {
      outlooks.get(app)!.push({ Machine, ...fateOfApp(death, app, lost, otherIds) });
    }
  }
  for (const ofApp of outlooks.values()) {
    ofApp.sort((a, b) => worstFirst(a, b) || (a.Machine < b.Machine ? -1 : 1));
    ofApp.splice(MAX_OUTLOOKS);
  }
  return outlooks;
}

/** After an election, every node is awaited for a moment. */
const takesTasks = (node: Node): boolean =>
  (node.Status.State === "ready" || isAwaited(node)) &&
  (node.Spec.Availability ?? "active") === "active";

/** Each node on which the app would lose a service, and the first few of its other nodes. */
function sharesOf(view: View, app: App): Share[] {
  const lostByNode = Map.groupBy(tasksWithoutPeers(view, app), ({ NodeID }) => NodeID!);
  const nodeIds = [...new Set(app.tasks.map(({ NodeID }) => NodeID!))]
    .sort((a, b) => nameOfNode(view, a) < nameOfNode(view, b) ? -1 : 1);
  const firstIds = nodeIds.slice(0, MAX_OUTLOOKS);
  return [...new Set([...lostByNode.keys(), ...firstIds])].map((nodeId) => ({
    app,
    nodeId,
    lost: lostByNode.get(nodeId) ?? [],
    otherIds: firstIds.filter((id) => id !== nodeId),
  }));
}

/** For each service, one task of each node without which no replica of the service would run. */
function tasksWithoutPeers(view: View, app: App): Task[] {
  const byService = Map.groupBy(app.tasks, ({ ServiceID }) => ServiceID);
  const placed = app.services.map(({ ID }) => byService.get(ID) ?? tasksInRestart(view, ID));
  return placed.flatMap((tasks) => {
    const running = tasks.filter((task) => isRunning(view, task));
    const byNode = Map.groupBy(running.length > 0 ? running : tasks, ({ NodeID }) => NodeID);
    if (running.length > 0 && byNode.size > 1) return [];
    return [...byNode.values()].map((onNode) => onNode[0]!);
  });
}

/** A successor gets its node only after the old task has stopped, so that task stands for it. */
function tasksInRestart(view: View, serviceId: string): Task[] {
  const tasks = [...view.tasksOfService(serviceId)];
  return tasks.some(isLive) ? tasks.filter((task) => isStopping(view, task)) : [];
}

/** The sets, by the node's id and each name in the set. */
function indexByData(sets: readonly CopiedSet[]): Map<string, CopiedSet> {
  return new Map(
    sets.flatMap((set) => set.names.map((name) => [`${set.from} ${name}`, set])),
  );
}

function managersAfterDeath(
  view: View,
  silentIds: ReadonlySet<string>,
): (deadId: string) => Death["managers"] {
  const managers = [...view.all("node")].filter(({ Role }) => Role === "manager");
  const answering = managers.filter((node) =>
    !isGone(node) && !silentIds.has(node.ID) && !isShutOut(view, node)
  );
  return (deadId) => {
    if (view.count("node") === 1) return "only-machine";
    const left = answering.filter(({ ID }) => ID !== deadId).length;
    if (left > managers.length / 2) return "majority";
    if (managers.length === 1 && managers[0]!.ID === deadId) return "only-manager";
    return managers.length === 2 && left === 1 ? "one-of-two" : "no-majority";
  };
}
