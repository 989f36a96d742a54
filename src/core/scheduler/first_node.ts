/** Chooses the node on which a bundle's data begins, and the node for each task of a project. */
import { AVOID_LABEL, getsAgentSocket } from "../../model/containers/bind_settings.ts";
import { replicasOf, type Service } from "../../model/services/service.ts";
import { ownerNames } from "../../model/services/sharing.ts";
import type { Task } from "../../model/tasks/task.ts";
import { commonMounts } from "../../model/data/task_data.ts";
import type { View } from "../../model/view.ts";
import { bundleOf } from "../data/location/bundle.ts";
import { isLeft } from "../data/location/places.ts";
import { dataOf, nextTaskOf, STACK_LABEL } from "../data/location/task_data.ts";
import { mustYield, yieldingNetworks } from "../../model/networks/kept_subnets.ts";
import { type Need, needOf, refusalOn, type Trial } from "./needs.ts";
import { MANY_FAILURES, type NodeInfo, versionKey } from "./node_info.ts";
import { perObject } from "../../base/per_object.ts";
import { nodeForProject, projectOf } from "../../model/stacks/project_home.ts";
import { servicesOfProject } from "../../model/relations.ts";
import { anchorsOf, lastNode } from "./project_home.ts";

/** Further replicas of a service, and further services of a stack, count as fitting. */
const MAX_REPLICAS = 20;
const MAX_NEIGHBOURS = 50;
/** After this many services with data, the spread of a stack begins again. */
const MAX_TURNS = 64;

/** Undefined if no node suits the whole bundle, or if the task's usual placement is enough. */
export function firstNode(
  task: Task,
  infos: readonly NodeInfo[],
  trial: Trial,
): NodeInfo | undefined {
  if (infos.length < 2 || task.Spec.Placement?.Preferences?.length) return undefined;
  const project = projectOf(trial.view.get("service", task.ServiceID ?? "")?.Spec);
  return project ? projectNode(project, task, infos, trial) : spreadNode(task, infos, trial);
}

/** The first of the service's own nodes that has what its file asks for, or else one for the project. */
function projectNode(
  project: string,
  task: Task,
  infos: readonly NodeInfo[],
  trial: Trial,
): NodeInfo | undefined {
  const needs = bundleNeeds(task, trial);
  const rest = bundleOf(trial.view, task).others.length > 0 ? restOfStack(task, needs, trial) : [];
  const ids = [task.PreferredNodeID ?? [], ownNodes(trial.view, task)].flat();
  // Mostly the first one suits, and no other node needs a trial.
  const first = infos.filter(({ node }) => node.ID === ids[0]);
  const [usual] = fitting(first, [...needs, ...rest], trial);
  if (usual && rankOf(needs, trial)(usual) === 0) return usual;
  const best = roomiest(unflawed(fitting(infos, needs, trial), needs, trial), needs, rest, trial);
  const byId = new Map(best.map((info) => [info.node.ID, info]));
  const isBest = (id: string): boolean => byId.has(id);
  return byId.get(ids.find(isBest) ?? nodesFor(project, infos, trial).find(isBest) ?? "");
}

/** The ids of the project's node and of the service's last node. None outside a project. */
function ownNodes(view: View, { ServiceID = "" }: Task): string[] {
  const service = view.get("service", ServiceID);
  const project = projectOf(service?.Spec);
  return project
    ? [nodeForProject(view, project)?.ID ?? [], lastNode(view, service!) ?? []].flat()
    : [];
}

/** Outside a project, the bundles of a stack take turns. */
function spreadNode(task: Task, infos: readonly NodeInfo[], trial: Trial): NodeInfo | undefined {
  if (task.Slot! > 1) return undefined;
  const { others, names } = bundleOf(trial.view, task);
  const stack = stackOf(task);
  if (names.length === 0 || (others.length === 0 && stack === undefined)) return undefined;
  const needs = bundleNeeds(task, trial);
  const suited = unflawed(fitting(infos, needs, trial), needs, trial);
  const used = suited.find((info) => needs.some(({ task }) => info.countOf(task.ServiceID!) > 0));
  if (used) return used;
  const first = needs.map(({ task }) => task.ServiceAnnotations?.Name ?? "").sort()[0]!;
  const turn =
    stackServices(trial.view, stack).filter(({ Spec }) =>
      Spec.Name! < first && commonMounts(Spec.TaskTemplate).some(({ writes }) => writes)
    ).length;
  const best = roomiest(suited, needs, restOfStack(task, needs, trial), trial);
  return inTurn(best, stack, turn % MAX_TURNS);
}

const stackServices = (view: View, stack: string | undefined): Service[] =>
  stack === undefined
    ? []
    : [...view.all("service")].filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack);

/** The stack's other services could take the room of a service that waits for its dependencies. */
function restOfStack(task: Task, needs: readonly Need[], trial: Trial): Need[] {
  const own = new Set(needs.map(({ task }) => task.ServiceID));
  return stackServices(trial.view, stackOf(task))
    .filter(({ ID, Spec }) => !own.has(ID) && reserves(Spec))
    .sort((a, b) => a.Spec.Name! < b.Spec.Name! ? -1 : 1).slice(0, MAX_NEIGHBOURS)
    .flatMap((service) => replicas(trial.view, service))
    .map((task): Need => ({ task, filters: needOf(task, trial).filters.filter((f) => f.dynamic) }));
}

/** The nodes that have room for `rest` too, or else all. */
function roomiest(
  infos: readonly NodeInfo[],
  needs: readonly Need[],
  rest: readonly Need[],
  trial: Trial,
): readonly NodeInfo[] {
  const roomy = rest.length > 0 ? fitting(infos, [...needs, ...rest], trial) : [];
  return roomy.length > 0 ? roomy : infos;
}

/** The results of {@link nodesFor} in one pass, so that all tasks of a project get the same. */
const rankings = perObject((_: Trial["claims"]) => new Map<string, string[]>());

/**
 * The ids of all nodes, for a project without a usable node. First come those with its data, then
 * those with its tasks, then those that suit all of it, then those that leave it its subnets, then
 * the emptiest.
 */
function nodesFor(project: string, infos: readonly NodeInfo[], trial: Trial): string[] {
  const { view, claims } = trial;
  const known = rankings(claims).get(project);
  if (known) return known;
  const services = servicesOfProject(view, project).slice(0, MAX_NEIGHBOURS);
  const needs = services.flatMap((one) => replicas(view, one)).map((task) => needOf(task, trial));
  const whole = new Set(unflawed(fitting(infos, needs, trial), needs, trial));
  const free = services.filter(({ Spec }) => !Spec.TaskTemplate?.Placement?.Constraints?.length);
  const anchors = free.flatMap((service) => anchorsOf(view, service));
  const networks = yieldingNetworks(view, needs.map(({ task }) => task.Spec));
  const ranked = infos.map((info) => ({
    id: info.node.ID,
    data: anchors.filter((id) => id === info.node.ID).length,
    tasks: free.filter(({ ID }) => info.countOf(ID) > 0).length,
    suits: Number(whole.has(info)),
    renumbers: networks.filter((one) => mustYield(view, one, info.node)).length,
    load: loadOf(info, project),
  })).sort((a, b) =>
    b.data - a.data || b.tasks - a.tasks || b.suits - a.suits || a.renumbers - b.renumbers ||
    a.load - b.load
  )
    .map(({ id }) => id);
  rankings(claims).set(project, ranked);
  return ranked;
}

const stackOf = (task: Task): string | undefined => task.ServiceAnnotations?.Labels?.[STACK_LABEL];
const reserves = ({ TaskTemplate }: Service["Spec"]): boolean =>
  Object.keys(TaskTemplate?.Resources?.Reservations ?? {}).length > 0;

/** The needs of all tasks that must run on one node with `task`, its own included. */
export function bundleNeeds(task: Task, trial: Trial): Need[] {
  const { view } = trial;
  return [task, ...bundleOf(view, task).others].flatMap((first) => {
    const service = view.get("service", first.ServiceID ?? "");
    const isTied = ownerNames(first.Spec).length > 0 ||
      dataOf(view, first).some(({ counts, isCommon }) => counts && isCommon);
    return service ? replicas(view, service).slice(0, isTied ? undefined : 1) : [];
  }).map((each) => needOf(each, trial));
}

/** The next task of each slot. A stopped service counts once. */
function replicas(view: View, service: Service): Task[] {
  const { ID, Spec, SpecVersion = { Index: 0 } } = service;
  const { NetworksAttachments = [] } =
    [...view.tasksOfService(ID)].find((task) => task.SpecVersion?.Index === SpecVersion.Index) ??
      {};
  const length = Math.min(Spec.Mode?.Replicated && replicasOf(Spec) || 1, MAX_REPLICAS);
  return Array.from({ length }, (_, i) => ({
    ...nextTaskOf(view, `${Spec.Name}.${i + 1}`)!,
    ...{ SpecVersion, NetworksAttachments, EndpointSpec: Spec.EndpointSpec ?? {} },
  }));
}

/** The nodes that can take all of `needs`, in the place of their services' present tasks. */
export function fitting(
  infos: readonly NodeInfo[],
  needs: readonly Need[],
  trial: Trial,
): NodeInfo[] {
  const ids = new Set(needs.map(({ task }) => task.ServiceID));
  return infos.filter((info) => !refusalOn(info, needs, (task) => ids.has(task.ServiceID), trial));
}

/**
 * Counts what speaks against a node: abandoned data, many failures, and ports that programs have.
 * The last two send no service of a project away, unless it has just lost its node.
 */
export function flawsOf(needs: readonly Need[], trial: Trial): (info: NodeInfo) => number {
  const { view, claims, nowMs } = trial;
  const volumes = needs.flatMap(({ task }) => dataOf(view, task))
    .flatMap(({ name }) => claims.get(name) ?? []);
  const own = new Set(needs.flatMap(({ task }) => {
    const ids = ownNodes(view, task);
    return view.get("node", ids.at(-1) ?? "")?.Status.State === "down" ? [] : ids;
  }));
  const refuses = (info: NodeInfo, task: Task): boolean | undefined =>
    info.failuresOf(versionKey(task), nowMs) >= MANY_FAILURES ||
    task.ServiceAnnotations?.Labels?.[AVOID_LABEL]?.split(",").includes(info.node.ID);
  return (info) =>
    volumes.filter((volume) => isLeft(volume, info.node.ID)).length +
    (own.has(info.node.ID) ? 0 : needs.filter(({ task }) => refuses(info, task)).length);
}

/** 0 is best. Only a manager's socket shows the cluster. */
function rankOf(needs: readonly Need[], trial: Trial): (info: NodeInfo) => number {
  const flaws = flawsOf(needs, trial);
  const wantsManager = needs.some(({ task }) => getsAgentSocket(task.Spec.ContainerSpec));
  return (info) => 2 * flaws(info) + Number(wantsManager && info.node.Role !== "manager");
}

/** The nodes with the fewest flaws. */
function unflawed(infos: readonly NodeInfo[], needs: readonly Need[], trial: Trial): NodeInfo[] {
  const ranks = Map.groupBy(infos, rankOf(needs, trial));
  return ranks.get(Math.min(...ranks.keys())) ?? [];
}

/** The number of the node's tasks outside the stack. */
function loadOf(info: NodeInfo, stack: string | undefined): number {
  let load = 0;
  for (const task of info.tasks()) {
    if (task.DesiredState !== "shutdown" && (!stack || stackOf(task) !== stack)) load++;
  }
  return load;
}

/** The emptiest node, after `turn` others have each gone to the emptiest. The stack does not count. */
function inTurn(
  infos: readonly NodeInfo[],
  stack: string | undefined,
  turn: number,
): NodeInfo | undefined {
  const loads = infos.map((info) => ({ info, load: loadOf(info, stack) }));
  const emptiest = () => loads.reduce((a, b) => b.load < a.load ? b : a);
  if (loads.length === 0) return undefined;
  for (let i = 0; i < turn; i++) emptiest().load++;
  return emptiest().info;
}
