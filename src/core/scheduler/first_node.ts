/**
 * Chooses the node on which a bundle's data begins, and the node for each task of a project. Data
 * ties its services to a node, so the node must suit all of them. The choice does not depend on the
 * order in which a stack's tasks are placed, so the plan of a deployment can name it.
 */
import { AVOID_LABEL, getsAgentSocket } from "../../model/bind_settings.ts";
import { replicasOf } from "../../model/service.ts";
import type { Service } from "../../model/service.ts";
import { ownerNames } from "../../model/sharing.ts";
import type { Task } from "../../model/task.ts";
import { commonMounts } from "../../model/task_data.ts";
import type { View } from "../../model/view.ts";
import { bundleOf } from "../data/bundle.ts";
import { isLeft } from "../data/home.ts";
import { dataOf, nextTaskOf, STACK_LABEL } from "../data/task_data.ts";
import { mustYield, yieldingNetworks } from "../../model/kept_subnets.ts";
import { needOf, refusalOn } from "./needs.ts";
import type { Need, Trial } from "./needs.ts";
import { MANY_FAILURES, versionKey } from "./node_info.ts";
import type { NodeInfo } from "./node_info.ts";
import { perObject } from "../../base/per_object.ts";
import { homeNode, projectOf } from "../../model/project_home.ts";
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
  const { view } = trial;
  const service = view.get("service", task.ServiceID ?? "");
  const project = projectOf(service?.Spec);
  if (infos.length < 2 || task.Spec.Placement?.Preferences?.length) return undefined;
  if (!project && task.Slot! > 1) return undefined;
  const { others, names } = bundleOf(view, task);
  const stack = stackOf(task);
  if (!project && (names.length === 0 || (others.length === 0 && stack === undefined))) return;
  const needs = bundleNeeds(task, trial);
  const own = new Set(needs.map(({ task }) => task.ServiceID));
  const services = stack === undefined || project && others.length === 0
    ? []
    : [...view.all("service")].filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack);
  // The stack's other services could take the room of a service that waits for its dependencies.
  const rest = services.filter(({ ID, Spec }) => !own.has(ID) && reserves(Spec))
    .sort((a, b) => a.Spec.Name! < b.Spec.Name! ? -1 : 1).slice(0, MAX_NEIGHBOURS)
    .flatMap((service) => replicas(view, service))
    .map((task): Need => ({ task, filters: needOf(task, trial).filters.filter((f) => f.dynamic) }));
  const wishes = project
    ? [task.PreferredNodeID, homeNode(view, project)?.ID, lastNode(view, service!)]
    : [];
  // Mostly the first wish holds, and no other node needs a trial.
  const wishId = wishes.find(Boolean);
  const [wished] = fitting(
    infos.filter(({ node }) => node.ID === wishId),
    [...needs, ...rest],
    trial,
  );
  if (wished && rankOf(needs, trial)(wished) === 0) return wished;
  const suited = unflawed(fitting(infos, needs, trial), needs, trial);
  const roomy = rest.length > 0 ? fitting(suited, [...needs, ...rest], trial) : [];
  const best = roomy.length > 0 ? roomy : suited;
  if (project) {
    const byId = new Map(best.map((info) => [info.node.ID, info]));
    const firstOf = (ids: readonly (string | undefined)[]): NodeInfo | undefined =>
      byId.get(ids.find((id) => byId.has(id ?? "")) ?? "");
    return firstOf(wishes) ?? firstOf(nodesFor(project, infos, trial));
  }
  const used = suited.find((info) => [...own].some((id) => info.countOf(id ?? "") > 0));
  const first = needs.map(({ task }) => task.ServiceAnnotations?.Name ?? "").sort()[0]!;
  const turn =
    services.filter(({ Spec }) =>
      Spec.Name! < first && commonMounts(Spec.TaskTemplate).some(({ writes }) => writes)
    ).length;
  return used ?? inTurn(best, stack, turn % MAX_TURNS);
}

/** The results of {@link nodesFor} in one pass, so that all tasks of a project get the same. */
const rankings = perObject((_: Trial["claims"]) => new Map<string, string[]>());

/**
 * The ids of all nodes, for a project without a usable home. First come those with its data, then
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

/** Counts what speaks against a node: abandoned data, many failures, and ports that programs have. */
export function flawsOf(needs: readonly Need[], trial: Trial): (info: NodeInfo) => number {
  const { view, claims, nowMs } = trial;
  const volumes = needs.flatMap(({ task }) => dataOf(view, task))
    .flatMap(({ name }) => claims.get(name) ?? []);
  const hasRunOn = ({ ServiceID = "" }: Task, { node }: NodeInfo): boolean =>
    [...view.tasksOfService(ServiceID)].some((one) => one.NodeID === node.ID && one.RunningAt);
  return (info) =>
    volumes.filter((volume) => isLeft(volume, info.node.ID)).length +
    needs.filter(({ task }) =>
      info.failuresOf(versionKey(task), nowMs) >= MANY_FAILURES ||
      task.ServiceAnnotations?.Labels?.[AVOID_LABEL]?.split(",").includes(info.node.ID) &&
        !hasRunOn(task, info)
    ).length;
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
