/** Places tasks that share namespaces or volumes, and binds each member to its owners' containers. */
import { dependenciesOf } from "../../model/services/dependencies.ts";
import { timeMs } from "../../model/meta.ts";
import { modeOf, type Service } from "../../model/services/service.ts";
import {
  memberNames,
  ownerNames,
  sharesNamespace,
  sharingOf,
} from "../../model/services/sharing.ts";
import {
  admits,
  groupedTasks,
  groupOf,
  hasNamespaces,
  hasVolumes,
  isOnEveryNode,
  ownerTasks,
} from "../../model/services/sharing_group.ts";
import type { Join, Task } from "../../model/tasks/task.ts";
import { runsAtMostOnce } from "../../model/tasks/task_endings.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import type { Change, View } from "../../model/view.ts";
import type { Wait } from "../../model/tasks/wait.ts";
import { awaitsNodeReports } from "../data/location/nodes_to_ask.ts";
import { nameOfNode } from "../data/waits/phrases.ts";
import { dataOf } from "../data/location/task_data.ts";
import { type CommonNode, commonNode, dataConflict, isLive } from "./common_node.ts";
import { type Later, placeWithData } from "./data.ts";
import { waitsForServices } from "./dependencies.ts";
import type { Filter } from "./filter.ts";
import { type Placed, PlacementGroup } from "./group.ts";
import { bindingData, dataFilter } from "./needs.ts";
import type { Pass } from "./new_data.ts";
import type { NodeInfo } from "./node_info.ts";

/** How long a new owner waits for its members, because a stack's services are created one by one. */
const MEMBERS_ARRIVE_MS = 10_000;

/** Whether tasks like this one need {@link Together}. */
export const isSharing = (
  view: View,
  { Spec, ServiceID = "" }: Pick<Task, "Spec" | "ServiceID">,
): boolean =>
  sharingOf(Spec.ContainerSpec).some(({ kind }) => kind !== "mode") ||
  memberNames(view.get("service", ServiceID)?.Spec ?? {}).length > 0;

interface Pending {
  readonly task: Task;
  readonly service: Service;
}

/** The decisions of one scheduling pass. */
export class Together {
  readonly #infos: readonly NodeInfo[];
  readonly #byId: ReadonlyMap<string, NodeInfo>;
  /** By the id of each group's first service. */
  readonly #chosen = new Map<string, CommonNode>();
  readonly #leaving = new Set<Task>();

  constructor(infos: readonly NodeInfo[], byId: ReadonlyMap<string, NodeInfo>) {
    this.#infos = infos;
    this.#byId = byId;
  }

  /** Marks the owners that must move to their group's node. The orchestrator replaces them. */
  changes(): Change[] {
    return [...this.#leaving].map((task) => ({
      op: "update",
      table: "task",
      object: { ...task, Regroup: true },
    }));
  }

  place(task: Task, pass: Pass): Placed | Later | Wait {
    const { view, nowMs } = pass;
    const service = view.get("service", task.ServiceID ?? "");
    if (!service) return { untilMs: Infinity };
    const services = groupOf(view, task);
    const untilMs = knownAtMs([service, ...services], pass);
    if (untilMs > nowMs) return { untilMs };
    const common = this.#commonNode(services, pass);
    // New data would tie the task to a node that the others may never accept.
    if (common.refusal && !common.nodeId && hasOnlyNewData(task, pass)) return common.refusal;
    // While no node suits the group, an owner can still run beside its own data.
    const isAlone = common.refusal && ownerNames(task.Spec).length === 0 &&
      bindingData(task, pass).length > 0;
    if (isAlone) return placeWithData(task, pass);
    const placed = this.#placeBeside({ task, service }, services, pass);
    return "Kind" in placed ? dataConflict(task, common, pass) ?? placed : placed;
  }

  #placeBeside(
    { task, service }: Pending,
    services: readonly Service[],
    pass: Pass,
  ): Placed | Later | Wait {
    const { view, nowMs } = pass;
    const common = this.#commonNode(services, pass);
    const offers = ownerNames(task.Spec).map((name) =>
      this.#offer(view, { task, service }, name, common)
    );
    const wait = offers.find((offer) => "Kind" in offer);
    if (wait !== undefined) return wait;
    const joinedOn = (nodeId: string): Task[] =>
      (offers as Task[][]).flatMap((tasks) => tasks.find(({ NodeID }) => NodeID === nodeId) ?? []);
    const mates = services.filter((each) => each !== service).map(({ Spec }) => Spec.Name ?? "");
    const filter = besideFilter(
      offers.length > 0 ? ownerNames(task.Spec) : mates,
      (id) => id === (common.nodeId ?? id) && joinedOn(id).length === offers.length,
    );
    const group = new PlacementGroup(view, this.#infos, this.#byId, task, nowMs);
    group.require(filter);
    // Under `anywhere`, a task only prefers its folder, and would follow the group without it.
    for (const found of task.Slot === undefined ? [] : bindingData(task, pass)) {
      if (!found.data.counts) group.require(dataFilter(found));
    }
    const placed = placeWithData(nearContainer(view, task), { ...pass, group });
    if ("Kind" in placed || "untilMs" in placed || offers.length === 0) return placed;
    return { ...placed, joins: joinedOn(placed.info.node.ID).map(joinOf) };
  }

  #commonNode(services: readonly Service[], pass: Pass): CommonNode {
    const key = services[0]?.ID;
    if (key === undefined) return { nodeId: undefined };
    if (!this.#chosen.has(key)) this.#chosen.set(key, commonNode(services, this.#byId, pass));
    return this.#chosen.get(key)!;
  }

  /** The tasks of the owner `name` that a member can join now, or why the member waits. */
  #offer(
    view: View,
    { task, service }: Pending,
    name: string,
    { nodeId, refusal }: CommonNode,
  ): Task[] | Wait {
    const waits = (why: string): Wait => waitsForServices([{ name, why }]);
    const owner = view.byName("service", name);
    if (owner?.Spec.Name !== name) return waits("there is no such service");
    if (!admits(owner.Spec, service.Spec)) {
      return waits(`it does not let ${service.Spec.Name} join: deploy both from one file`);
    }
    const tasks = ownerTasks(view, owner);
    const [newest] = tasks;
    if (!newest) return waits("no task yet");
    const needsRun = sharesNamespace(task.Spec, name);
    const started = tasks.filter(needsRun ? hasNamespaces : hasVolumes);
    const usable = isOnEveryNode(owner) || needsRun ? started : started.slice(0, 1);
    const there = usable.filter(({ NodeID, Regroup }) => !Regroup && NodeID === (nodeId ?? NodeID));
    if (nodeId !== undefined && usable.length > 0 && there.length === 0) {
      if (refusal) return refusal;
      if (newest === usable[0] && mayRegroup(view, owner, newest)) this.#leaving.add(newest);
      return waits(`it is not on ${nameOfNode(view, nodeId)}, which suits both`);
    }
    const needsHealth = dependenciesOf(service.Spec)
      .some((each) => each.name === name && each.condition === "service_healthy");
    const ready = there.filter(({ Status }) =>
      !needsHealth || (Status.State !== "starting" && !poorHealth(Status))
    );
    return ready.length > 0 ? ready : waits(poorHealth(newest.Status) ?? newest.Status.State);
  }
}

/** The time until which the needs of these services may be incomplete. */
function knownAtMs(services: readonly Service[], { view }: Pass): number {
  const isPending = (task: Task): boolean => isLive(task) && task.Status.State === "pending";
  const pending = services.flatMap((each) => groupedTasks(view, each)).filter(isPending);
  if (pending.some((task) => awaitsNodeReports(view, task))) return Infinity;
  const hasArrived = (name: string): boolean => {
    const member = view.byName("service", name);
    return member !== undefined && (member.Spec.Mode?.Replicated?.Replicas === 0 ||
      groupedTasks(view, member).some(({ Status }) => Status.State !== "new"));
  };
  const early = services.filter(({ Spec }) => !memberNames(Spec).every(hasArrived));
  return Math.max(0, ...early.map(({ CreatedAt }) => timeMs(CreatedAt) + MEMBERS_ARRIVE_MS));
}

function hasOnlyNewData(task: Task, { view, claims }: Pass): boolean {
  const data = dataOf(view, task);
  return data.length > 0 && data.every(({ name }) => !claims.get(name)?.Places.length);
}

/** A drain moves a live task by itself, and prepares the successor first. */
function mayRegroup(view: View, { Spec }: Service, task: Task): boolean {
  if (task.Regroup || modeOf(Spec) !== "replicated" || runsAtMostOnce(Spec)) return false;
  return !isLive(task) || view.get("node", task.NodeID!)?.Spec.Availability !== "drain";
}

function besideFilter(names: readonly string[], passes: (nodeId: string) => boolean): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => passes(node.ID),
    refusal: () => ({
      what: "together",
      say: ({ count }) =>
        `${count} ${count === 1 ? "node does" : "nodes do"} not run ${names.join(" and ")}`,
    }),
  };
}

/** Managers do not know a host's own containers. The node that had one probably still has it. */
function nearContainer(view: View, task: Task): Task {
  if (!sharingOf(task.Spec.ContainerSpec).some(({ kind }) => kind === "container")) return task;
  const { NodeID, RunningAt } = view.get("task", task.Replaces ?? "") ?? {};
  return NodeID && RunningAt ? { ...task, PreferredNodeID: NodeID } : task;
}

const joinOf = ({ ID, ServiceAnnotations, SpecVersion, Status }: Task): Join => ({
  Service: ServiceAnnotations?.Name ?? "",
  TaskID: ID,
  SpecVersion: SpecVersion?.Index ?? 0,
  ContainerID: Status.ContainerStatus?.ContainerID ?? "",
  PID: Status.ContainerStatus?.PID ?? 0,
});
