/** Chooses the filters that a task needs, and puts them in order. */
import { timeMs } from "../../model/meta.ts";
import { cleanPath } from "../../model/data/task_data.ts";
import { placeOn } from "../data/location/places.ts";
import { recordsAround } from "../data/location/project_folders.ts";
import {
  type Constraint,
  explainMismatch,
  matches,
  parseConstraints,
} from "../../model/services/constraint.ts";
import { engineFeatures } from "../../model/nodes/engine_features.ts";
import type { Task } from "../../model/tasks/task.ts";
import { settingsOf } from "../../model/containers/container_settings.ts";
import { equipmentNeeds } from "./equipment.ts";
import { bindSources, hostPortsOf, NodeInfo } from "./node_info.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { needsProxy } from "../../model/domains/service_domains.ts";
import { clusterOf, type View } from "../../model/view.ts";
import { machineOf } from "../data/location/machine_tie.ts";
import type { Filter } from "./filter.ts";
import {
  hostPortFilter,
  maxReplicasFilter,
  resourceFilters,
  swapsWith,
} from "./capacity_filters.ts";
import { canFailOver, hasFailedOver, unstoredFilesFilter } from "./project_files.ts";
import { networkFilters, overlay, webPorts } from "./network_filters.ts";
import {
  engineFilter,
  equipmentFilter,
  platformFilter,
  pluginFilter,
  pluginsOf,
  variantFilter,
  versionFilter,
} from "./platform_filters.ts";
import { hasRunBefore } from "../../model/upgrade/known_work.ts";
import { FORMAT, storedFormat } from "../../model/upgrade/format.ts";

/**
 * The filters for a task, in SwarmKit's order. Static filters run before dynamic filters, and only
 * the first refusal of each node is reported.
 */
export function filtersFor(view: View, task: Task, nowMs: number): Filter[] {
  const filters = [ready, ...filtersOfNeeds(view, task, nowMs)];
  // Plans do not get this filter for an app that can fail over, because they ask about a loss.
  const files = unstoredFilesFilter(view, task);
  if (files && canFailOver(view, task) && !hasFailedOver(view, task)) filters.push(files);
  const machine = machineOf(view, task);
  // A device, a network or a platform that only another node has comes first.
  const suits = (one: Filter) =>
    one.dynamic || one === ready || one === overlay || one.passes(new NodeInfo(machine!));
  if (machine && filters.every(suits)) filters.push(machineFilter(machine));
  // Before the migration, every spec is one that the nodes' version has stored.
  if (storedFormat(view) === FORMAT) {
    filters.push(versionFilter((nodeId) => hasRunBefore(view, task, nodeId)));
  }
  return filters;
}

/** The filters for the task's needs. They do not ask whether a node is available. */
export function filtersOfNeeds(view: View, task: Task, nowMs: number): Filter[] {
  const placement = task.Spec.Placement;
  const filters = resourceFilters(task);
  for (const plugin of pluginsOf(task)) filters.push(pluginFilter(plugin));
  for (const constraint of parseConstraints(placement?.Constraints ?? [])) {
    filters.push(constraintFilter(constraint));
  }
  for (const feature of engineFeatures(task.Spec)) filters.push(engineFilter(feature));
  filters.push(...equipmentNeeds(view, task).map(equipmentFilter));
  for (const path of bindSources(task)) filters.push(pathFilter(view, task, path, nowMs));
  const files = unstoredFilesFilter(view, task);
  if (files && !canFailOver(view, task)) filters.push(files);
  filters.push(...networkFilters(view, task));
  // A task that names its platform can also run through an emulator.
  if (placement?.Platforms?.length && !settingsOf(task.Spec.ContainerSpec).platform) {
    filters.push(platformFilter(placement.Platforms));
  }
  const image = task.Spec.ContainerSpec?.Image;
  if (image !== undefined) filters.push(variantFilter(image, nowMs));
  for (const port of hostPortsOf(task)) filters.push(hostPortFilter(port, swapsWith(view, task)));
  if (placement?.MaxReplicas) filters.push(maxReplicasFilter(task, placement.MaxReplicas));
  if (task.ServiceID && task.ServiceID === clusterOf(view)?.Web?.ServiceID && !needsProxy(view)) {
    filters.push(webPorts);
  }
  return filters;
}

function machineFilter(machine: Node): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => node.ID === machine.ID,
    refusal: () => ({
      what: "machine",
      cause: "constraints",
      say: ({ nodes, count }) =>
        `${nodes} ${count === 1 ? "is" : "are"} not ${
          nodeName(machine)
        }, whose machine the service uses; a constraint chooses another`,
    }),
  };
}

/** Whether the node takes any new task at all. */
export function isAvailable({ node }: Pick<NodeInfo, "node">): boolean {
  return node.Status.State === "ready" && (node.Spec.Availability ?? "active") === "active";
}

const ready: Filter = {
  dynamic: false,
  passes: isAvailable,
  refusal: ({ node }) => {
    const why = node.Status.State === "ready" ? node.Spec.Availability : node.Status.State;
    return {
      what: `ready ${why}`,
      cause: "not-available",
      say: ({ nodes }) => `${nodes} not available for new tasks (${why})`,
    };
  },
};

function constraintFilter(constraint: Constraint): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => matches(constraint, node),
    refusal: () => ({
      what: `${constraint.key}${constraint.equal}${constraint.value}`,
      cause: "constraints",
      kind: "scheduling constraints not satisfied",
      say: ({ nodes, count }) => `${nodes} ${explainMismatch(constraint, count)}`,
    }),
  };
}

/**
 * Refuses nodes that lack the source path of a bind mount. Managers only learn that a node lacks
 * the path when a task fails on that node for this reason. They then avoid the node for a while,
 * or until a restore or a move has brought the folder there.
 */
function pathFilter(view: View, task: Task, path: string, nowMs: number): Filter {
  return {
    dynamic: false,
    passes(info) {
      const lack = info.lackOf(path, task);
      return !lack || lack.untilMs <= nowMs ||
        recordsAround(view, cleanPath(path)).some((volume) =>
          timeMs(placeOn(volume, info.node.ID)?.UsedAt) > lack.atMs
        );
    },
    refusal: () => ({
      what: `path ${path}`,
      cause: "mount",
      say: ({ nodes, count }) => `${nodes} ${count === 1 ? "lacks" : "lack"} the path ${path}`,
    }),
  };
}
