/** Filters for what tasks use up on a node: reservations, host ports and replicas per node. */
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import type { NodeInfo } from "./node_info.ts";
import type { Filter } from "./filter.ts";

const MIB = 1024 * 1024;

export function resourceFilters(task: Task): Filter[] {
  const { NanoCPUs: cpus = 0, MemoryBytes: memory = 0, GenericResources: generic = [] } =
    task.Spec.Resources?.Reservations ?? {};
  const filters: Filter[] = [];
  if (cpus > 0) {
    filters.push(shortage("CPUs", cpus, (info) => info.freeNanoCpus, (n) => decimal(n / 1e9)));
  }
  if (memory > 0) {
    const mib = (n: number) => String(Math.max(0, Math.floor(n / MIB)));
    filters.push(shortage("MiB memory", memory, (info) => info.freeMemory, mib));
  }
  for (const { DiscreteResourceSpec, NamedResourceSpec: named } of generic) {
    if (named) {
      filters.push(byName(named.Kind ?? ""));
      continue;
    }
    const { Kind: kind = "", Value: value = 0 } = DiscreteResourceSpec ?? {};
    filters.push(shortage(kind, value, (info) => info.freeGeneric(kind), decimal));
  }
  return filters;
}

/**
 * Refuses tasks that request a generic resource by name. As in Docker Swarm, a task may only
 * request a count, and the scheduler picks from the node's named resources.
 */
function byName(kind: string): Filter {
  return {
    dynamic: false,
    passes: () => false,
    refusal: () => ({
      what: `named ${kind}`,
      cause: "resources",
      kind: "insufficient resources",
      say: ({ nodes }) => `${kind} is asked for by name on ${nodes}, ask for a count: ${kind}=1`,
    }),
  };
}

function shortage(
  what: string,
  needed: number,
  freeOf: (info: NodeInfo) => number,
  text: (amount: number) => string,
): Filter {
  return {
    dynamic: true,
    passes: (info) => freeOf(info) >= needed,
    refusal: (info) => ({
      what,
      cause: "resources",
      kind: "insufficient resources",
      free: freeOf(info),
      say: ({ nodes, count, free }) =>
        `${nodes} ${count === 1 ? "has" : "have at most"} ${text(free)} of ${
          text(needed)
        } ${what} free`,
    }),
  };
}

function decimal(value: number): string {
  return String(Number(Math.max(0, value).toFixed(2)));
}

/**
 * Lets two services swap host ports without a deadlock. Returns a function that tells whether the
 * task being scheduled may take the host ports of the task `other`. This is allowed if `other`
 * belongs to a different service, and the pending replacement of `other` fits on no node.
 */
export function swapsWith(
  view: View,
  { DesiredState, ServiceID, Replaces: own }: Task,
): (other: Task) => boolean {
  if (DesiredState !== "ready" || own === undefined) return () => false;
  return (other) =>
    other.ServiceID !== ServiceID &&
    [...view.tasksOfService(other.ServiceID ?? "")].some((next) =>
      next.Replaces === other.ID && next.DesiredState === "ready" &&
      next.Status.State === "pending" && next.Status.Err !== undefined
    );
}

export function hostPortFilter(port: string, leaves: (task: Task) => boolean): Filter {
  return {
    dynamic: true,
    passes: (info) => !info.usesHostPort(port, leaves),
    refusal: () => ({
      what: port,
      cause: "host-port",
      say: ({ nodes }) => `host-mode port ${port} already in use on ${nodes}`,
    }),
  };
}

export function maxReplicasFilter(task: Task, limit: number): Filter {
  const service = task.ServiceID ?? "";
  return {
    dynamic: true,
    passes: (info) => info.countOf(service) < limit,
    // Docker's exact message, which does not include the number of nodes.
    refusal: () => ({
      what: "max replicas",
      cause: "max-replicas",
      say: () => "max replicas per node limit exceed",
    }),
  };
}
