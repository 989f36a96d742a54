import type { Gauge, Registry } from "prom-client";
import { nodeName } from "../../model/nodes/node.ts";
import { schemasOf, tablesIn } from "../../model/objects.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import { type Applied, clusterOf, type View } from "../../model/view.ts";
import { metricsIn } from "./registry.ts";
import { listProblems, type WatchedFeature } from "../../core/problems/list.ts";
import { isRunning } from "../../model/services/service_status.ts";
import type { Managers } from "../../model/cluster/tolerance.ts";

/** Maximum number of services with their own time series; the rest share {@link OTHERS}. */
const MAX_SERVICES = 2_000;
/** Maximum number of nodes that get their own time series in the certificate metrics. */
const MAX_NODES = 2_000;
const OTHERS = "(others)";

/** The data that a manager supplies for its metrics. */
export interface ManagerFacts extends Managers {
  readonly view: View;
  readonly leading: boolean;
  readonly term: number;
  readonly commit: number;
  readonly applied: number;
  readonly logEntries: number;
  readonly hasLeader: boolean;
  /** Agents connected to this manager; 0 unless it is the leader. */
  readonly sessions: number;
}

/**
 * Registers metrics of raft, the store, tasks and nodes. Call the returned function to update them.
 */
export function registerClusterFigures(
  registry: Registry,
  facts: () => ManagerFacts | undefined,
  features: readonly WatchedFeature[],
): () => void {
  const { gauge } = metricsIn(registry);
  const single = {
    manager: gauge("manager", "1 on a manager, 0 on a worker."),
    leader: gauge("raft_leader", "1 on the manager that leads."),
    hasLeader: gauge("raft_has_leader", "1 while this manager knows a leader."),
    term: gauge("raft_term", "Term of the consensus."),
    commit: gauge("raft_commit_index", "Index of the last committed entry."),
    applied: gauge("raft_applied_index", "Index of the last applied entry."),
    entries: gauge(
      "raft_log_entries",
      "Entries in the log, without those that a snapshot has replaced.",
    ),
    voters: gauge("raft_voters", "Managers that count for the quorum."),
    reachable: gauge("raft_voters_reachable", "Managers that this manager can reach."),
    sessions: gauge("dispatcher_sessions", "Agents that have a session with this manager."),
  };
  const objects = gauge("store_objects", "Objects in the replicated store.", ["table"]);
  const tasks = gauge("tasks", "Tasks by service and state; on the leader.", [
    "service",
    "state",
    "desired_state",
  ]);
  const wanted = gauge("service_replicas_desired", "Tasks that should run; on the leader.", [
    "service",
  ]);
  const running = gauge("service_replicas_running", "Running tasks; on the leader.", ["service"]);
  const nodes = gauge("nodes", "Nodes by role, state and availability; on the leader.", [
    "role",
    "state",
    "availability",
  ]);
  const expiry = gauge(
    "node_certificate_expiry_timestamp_seconds",
    "End of the nodes' certificates; on the leader.",
    ["node"],
  );
  const problems = gauge("problems", "Current problems; on the leader.", ["kind", "severity"]);
  const figures = features.flatMap(({ figures = [] }) => figures).map((figure) =>
    [figure, gauge(figure.name, `${figure.help}; on the leader.`, [figure.label])] as const
  );
  return () => {
    for (const each of Object.values(single)) each.reset();
    for (const [, each] of figures) each.reset();
    for (const each of [objects, tasks, wanted, running, nodes, expiry, problems]) each.reset();
    const found = facts();
    single.manager.set(found ? 1 : 0);
    if (!found) return;
    const { view } = found;
    single.leader.set(found.leading ? 1 : 0);
    single.hasLeader.set(found.hasLeader ? 1 : 0);
    single.term.set(found.term);
    single.commit.set(found.commit);
    single.applied.set(found.applied);
    single.entries.set(found.logEntries);
    const voters = found.managers.filter(({ voter }) => voter);
    single.voters.set(voters.length);
    single.reachable.set(voters.filter(({ reachable }) => reachable).length);
    single.sessions.set(found.sessions);
    for (const table of tablesIn(schemasOf(view.features))) {
      objects.set({ table }, view.count(table));
    }
    if (!found.leading || !clusterOf(view)) return;
    setTasks(view, { tasks, wanted, running });
    for (const { Kind, Severity } of listProblems(view, Date.now(), found).Problems) {
      problems.inc({ kind: Kind, severity: Severity });
    }
    for (const [figure, each] of figures) {
      for (const [label, value] of figure.values(view, Date.now())) {
        if (value !== undefined) each.labels(label).set(value);
      }
    }
    const own = new Set([...view.all("node")].map(nodeName).sort().slice(0, MAX_NODES));
    for (const node of view.all("node")) {
      nodes.inc({
        role: node.Role,
        state: node.Status.State,
        availability: node.Spec.Availability ?? "active",
      });
      const at = Date.parse(node.CertificateExpiry ?? "");
      if (own.has(nodeName(node)) && !Number.isNaN(at)) {
        expiry.set({ node: nodeName(node) }, at / 1000);
      }
    }
  };
}

function setTasks(
  view: View,
  gauges: { readonly tasks: Gauge; readonly wanted: Gauge; readonly running: Gauge },
): void {
  const names = [...view.all("service")].map(({ Spec, ID }) => Spec.Name ?? ID).sort();
  const own = new Set(names.slice(0, MAX_SERVICES));
  const counts = new Map<string, { labels: Record<string, string>; count: number }>();
  const replicas = new Map<string, { wanted: number; running: number }>();
  for (const name of own) replicas.set(name, { wanted: 0, running: 0 });
  for (const task of view.all("task")) {
    const service = serviceOf(task, own);
    const labels = { service, state: task.Status.State, desired_state: task.DesiredState };
    const key = `${service} ${labels.state} ${labels.desired_state}`;
    const known = counts.get(key);
    if (known) known.count++;
    else counts.set(key, { labels, count: 1 });
    const count = replicas.get(service) ?? { wanted: 0, running: 0 };
    replicas.set(service, count);
    if (!isTerminal(task.DesiredState)) count.wanted++;
    if (isRunning(view, task)) count.running++;
  }
  for (const { labels, count } of counts.values()) gauges.tasks.set(labels, count);
  for (const [service, count] of replicas) {
    gauges.wanted.set({ service }, count.wanted);
    gauges.running.set({ service }, count.running);
  }
}

function serviceOf(task: Task, own: ReadonlySet<string>): string {
  const name = task.ServiceAnnotations?.Name ?? "";
  return own.has(name) ? name : OTHERS;
}

/**
 * Counts the scheduler's decisions. Call the returned function with all changes that this manager
 * applies. Changes are counted only while this manager is the leader.
 */
export function schedulerCounters(
  registry: Registry,
): (changes: readonly Applied[], leading: boolean) => void {
  const { counter } = metricsIn(registry);
  const placed = counter(
    "scheduler_placements_total",
    "Tasks that were assigned to a node; on the leader.",
  );
  const refused = counter(
    "scheduler_refusals_total",
    "Attempts that found no node for a task, by reason; on the leader.",
    ["reason"],
  );
  return (changes, leading) => {
    if (!leading) return;
    for (const { table, op, object: task, previous: before } of changes) {
      if (table !== "task" || op !== "update") continue;
      if (!before?.NodeID && task.NodeID) placed.inc();
      else if (task.Status.State === "pending" && task.Status.Err !== before?.Status.Err) {
        if (task.Status.Err) refused.inc({ reason: task.Wait?.Kind ?? "other" });
      }
    }
  };
}
