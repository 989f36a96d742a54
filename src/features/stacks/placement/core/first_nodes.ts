/**
 * Predicts on which nodes the services of a deployment will begin, by the scheduler's own rules. A
 * plan uses this to choose the node of a new project, to say where new data will be, and to warn of
 * taken ports.
 */
import { dataOf, nextTaskOf } from "@/src/core/data/location/task_data.ts";
import { whereaboutsOf } from "@/src/core/data/location/whereabouts.ts";
import { Claims } from "@/src/core/scheduler/claims.ts";
import { filtersFor } from "@/src/core/scheduler/filters.ts";
import { bundleNeeds, firstNode, fitting } from "@/src/core/scheduler/first_node.ts";
import { type Need, needOf, type Trial } from "@/src/core/scheduler/needs.ts";
import { hostPortsOf, isBooked, NodeInfo } from "@/src/core/scheduler/node_info.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import type { PortConfig, ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { neededPorts, portKey, refusingNodes, type TakenPorts } from "../taken_ports.model.ts";
import { nodeOfProject, projectOf } from "@/src/model/stacks/project_home.ts";

const MAX_NAMED_NODES = 3;
/** The most tasks of a project that are tried on each node. Further tasks count as fitting. */
const MAX_TRIED_TASKS = 200;
const MAX_TRIED_REPLICAS = 20;

/**
 * Answers these questions for one state of the cluster. In its methods, `taken` has the ports at
 * which programs outside fleet listen, by node.
 */
export class FirstNodes {
  /** The scheduler's context for a placement that is only tried. */
  readonly #trial: Trial;
  #loaded: NodeInfo[] | undefined;

  constructor(view: View, nowMs: number) {
    this.#trial = { view, nowMs, claims: new Claims(view, nowMs) };
  }

  /** The nodes with the tasks that take their resources. Many plans never need them. */
  get #infos(): readonly NodeInfo[] {
    this.#loaded ??= bookedNodes(this.#trial.view);
    return this.#loaded;
  }

  /** The ids of the nodes that can run all these services. The services need not exist yet. */
  ableNodeIds(specs: readonly ServiceSpec[], taken: TakenPorts): string[] {
    const { view, nowMs } = this.#trial;
    // A "need" is a task with the filters that a node must pass for it.
    const needs = specs.filter((spec) => !isGlobal(spec))
      .flatMap((spec) => sampleTasks(view, spec))
      .slice(0, MAX_TRIED_TASKS)
      .map((task): Need => ({ task, filters: filtersFor(view, task, nowMs) }));
    const refusing = specs.flatMap((spec) => refusingNodes(spec, taken));
    return fitting(this.#infos, needs, this.#trial).map(({ node }) => node.ID)
      .filter((id) => !refusing.includes(id));
  }

  /**
   * The plan's line that says where a service gets new data. Undefined if the service gets none, if
   * no node fits, or if there is no choice of nodes.
   */
  newDataLine({ name, spec }: ServicePlan): string | undefined {
    const task = this.#firstTask(name, spec);
    if (!task) return undefined;
    const titles = newDataNames(this.#trial.view, task).map((data) => dataTitle(data));
    if (titles.length === 0) return undefined;
    const node = firstNode(task, this.#infos, this.#trial)?.node;
    if (!node) return undefined;
    const whose = spec.Mode?.Replicated && replicasOf(spec) > 1 ? " for its first replica" : "";
    return `gets new data on ${nodeName(node)}${whose}: ${titles.join(", ")}`;
  }

  /**
   * A warning that the service starts elsewhere, because one of its new ports is taken on nodes
   * that would otherwise fit. Undefined if the ports exclude no node, or all of them.
   */
  portWarning({ name, spec, current }: ServicePlan, taken: TakenPorts): string | undefined {
    const oldPorts = neededPorts(current?.Spec ?? {}).map(portKey);
    const ports = neededPorts(spec).filter((port) => !oldPorts.includes(portKey(port)));
    if (ports.length === 0) return undefined;
    const task = this.#firstTask(name, spec);
    if (!task) return undefined;
    const candidates = this.#fittingWithoutPorts(task);
    const projectNodeId = nodeOfProject(this.#trial.view, projectOf(spec))?.ID;
    const projectNode = candidates.find(({ node }) => node.ID === projectNodeId);
    // The project's services run together on one node. A service leaves that node only
    // if another service has the port. If a program outside fleet has it, the start fails there, as
    // under Compose.
    if (projectNode && !ports.some((port) => this.#serviceAt(projectNode, port))) return undefined;
    const clashes = candidates.flatMap((info) => this.#firstClash(info, ports, taken) ?? []);
    const excludesAllNodes = clashes.length === candidates.length;
    if (clashes.length === 0 || excludesAllNodes) return undefined;
    const named = clashes.sort().slice(0, MAX_NAMED_NODES).join("; ");
    return `service ${name} starts on another node, because ${named}`;
  }

  /** The nodes that fit the task and the tasks that must run beside it, if ports did not count. */
  #fittingWithoutPorts(task: Task): readonly NodeInfo[] {
    const needs = bundleNeeds(task, this.#trial)
      .map((need) => needOf({ ...need.task, EndpointSpec: {} }, this.#trial));
    return fitting(this.#infos, needs, this.#trial);
  }

  /** Says which program or service has one of the ports on a node. */
  #firstClash(info: NodeInfo, ports: readonly PortConfig[], taken: TakenPorts): string | undefined {
    for (const port of ports) {
      const user = taken.get(info.node.ID)?.[portKey(port)] ?? this.#serviceAt(info, port);
      if (!user) continue;
      const text = `${port.PublishedPort}/${port.Protocol || "tcp"}`;
      return `on ${nodeName(info.node)}, ${user} has port ${text}`;
    }
    return undefined;
  }

  /** The service whose task has a port of the host, and keeps it after the deployment. */
  #serviceAt(info: NodeInfo, port: PortConfig): string | undefined {
    const [wanted = ""] = hostPortsOf({ EndpointSpec: { Ports: [port] } });
    for (const task of info.tasks()) {
      const spec = this.#trial.view.get("service", task.ServiceID ?? "")?.Spec;
      if (spec && hostPortsOf(task).includes(wanted) && hostPortsOf(spec).includes(wanted)) {
        return `service ${spec.Name}`;
      }
    }
    return undefined;
  }

  /** The next task of the service's first replica. Undefined if there is no node to choose. */
  #firstTask(name: string, spec: ServiceSpec): Task | undefined {
    const { view } = this.#trial;
    if (view.count("node") < 2 || isGlobal(spec)) return undefined;
    return nextTaskOf(view, `${name}.${spec.Mode?.ReplicatedJob ? 0 : 1}`);
  }
}

const isGlobal = ({ Mode }: ServiceSpec): boolean => Boolean(Mode?.Global || Mode?.GlobalJob);

/** All nodes, each with the load of the tasks that are assigned to it and have not ended. */
function bookedNodes(view: View): NodeInfo[] {
  const nodes = [...view.all("node")].sort((a, b) => a.ID < b.ID ? -1 : 1);
  return nodes.map((node) => {
    const info = new NodeInfo(node);
    for (const task of view.tasksOfNode(node.ID)) {
      if (isBooked(task)) info.book(task);
    }
    return info;
  });
}

/** One task for each replica, with only the fields that the scheduler's filters read. */
function sampleTasks(view: View, spec: ServiceSpec): Task[] {
  const task = {
    ServiceID: view.byName("service", spec.Name!)?.ID ?? spec.Name!,
    Spec: spec.TaskTemplate ?? {},
    EndpointSpec: spec.EndpointSpec ?? {},
    Slot: 1,
    DesiredState: "running",
  } as Task;
  const replicas = spec.Mode?.Replicated ? replicasOf(spec) : 1;
  return Array.from({ length: Math.min(replicas, MAX_TRIED_REPLICAS) }, () => task);
}

/**
 * The volumes and folders to which the task writes, and which are not used, filled or shared yet.
 */
function newDataNames(view: View, task: Task): string[] {
  return dataOf(view, task).filter((data) => {
    // `counts` is false for a folder that does not tie its task to a node.
    if (!data.writes || !data.counts) return false;
    const places = whereaboutsOf(view, task, data, view.get("volume", data.name))?.places ?? [];
    return !places.some(({ Users, Filled, Shared }) => Users?.length || Filled || Shared);
  }).map(({ name }) => name);
}
