import { humanDuration } from "../../src/base/duration.ts";
import { dataAdvice } from "../../src/features/volumes/model/data_waits.ts";
import { shellWord } from "../../src/base/shell_words.ts";
import { restartPolicyOf } from "../../src/model/defaults.ts";
import { isStopped } from "../../src/model/stopped.ts";
import { compareStates } from "../../src/model/task_state.ts";
import type { ListedVolume } from "../../src/features/volumes/model/volume_list.ts";
import type { ApiNode, ApiSchedule, ApiService, ApiTask, FleetInfo } from "../api_types.ts";
import { hostNameNotes } from "../node/host_names.ts";
import type { Finding } from "./findings.ts";
import { ok, trouble, warning } from "./findings.ts";

/** Tasks that wait longer than this for a node are reported. */
const PENDING_MS = 5_000;
const NAMED_TASKS = 3;

export interface Members extends FleetInfo {
  readonly Managers?: number;
  /** Number of voting managers: those that have caught up with the log. Older agents omit it. */
  readonly Voters?: number;
  readonly ManagersReachable?: number;
}

export const nodeNameOf = ({ Spec, Description, ID }: ApiNode): string =>
  Spec.Name || Description?.Hostname || ID;

/** Whether enough managers are reachable for a majority. */
export function quorum(info: Members): Finding {
  const { Managers = 0, Voters = Managers, ManagersReachable = 0, Tolerance = "" } = info;
  const needed = Math.floor(Voters / 2) + 1;
  if (ManagersReachable < needed) return trouble("cluster", Tolerance, "fleet recover --dry-run");
  if (ManagersReachable < Managers) {
    return warning("cluster", Tolerance, "start the agents of the unreachable managers");
  }
  return Managers >= 3
    ? ok("cluster", Tolerance)
    : warning("cluster", Tolerance, "fleet join-token manager, or fleet promote NODE");
}

/**
 * Returns a finding on the state of each node. The finding for node `ownId` never advises starting
 * the agent, because that node's agent has just answered the doctor's requests. No finding advises
 * removing a node with `data` that services need.
 */
export function nodeStates(
  nodes: readonly ApiNode[],
  ownId: string | undefined,
  data: readonly ListedVolume[] = [],
): Finding[] {
  return nodes.map((node) => {
    const name = nodeNameOf(node);
    const { State, Message } = node.Status;
    // A machine that joined twice appears as two nodes with the same name. In that case, the
    // suggested fix refers to the node by its id.
    const isTwin = nodes.some((other) => other !== node && nodeNameOf(other) === name);
    const reference = isTwin ? node.ID : shellWord(name);
    if (State !== "ready") {
      const held = data.filter(({ NodeID, Slots = [] }) => NodeID === node.ID && Slots.length > 0)
        .map(({ Name }) => Name);
      const demote = node.Spec.Role === "manager" ? `fleet node demote ${reference}, then ` : "";
      return trouble(
        name,
        `${State}${Message ? `: ${Message}` : ""}`,
        node.ID === ownId
          ? `look at its agent's log: journalctl -u fleet on ${name}`
          : held.length > 0
          ? `start its agent (systemctl start fleet): it has the data of ${held.join(", ")}`
          : `start its agent (systemctl start fleet), or ${demote}fleet node rm --force ${reference}`,
      );
    }
    const managerAddr = node.ManagerStatus?.Addr ?? "";
    if (/^(0\.0\.0\.0|\[::\]):/.test(managerAddr)) {
      return trouble(
        name,
        `its address as a manager is ${managerAddr}, where no other node can reach it`,
        `fleet node demote ${reference}, wait until fleet doctor on ${name} calls it a worker, then fleet node promote ${reference}`,
      );
    }
    const availability = node.Spec.Availability ?? "active";
    return availability === "active" ? ok(name, "ready") : warning(
      name,
      `ready, but ${availability}: it takes no tasks`,
      `fleet node update --availability active ${reference}`,
    );
  });
}

/** Reports each node whose machine has a new host name. */
export function hostNames(nodes: readonly ApiNode[]): Finding[] {
  return hostNameNotes(nodes).map(({ node, text, fix }) =>
    fix ? warning(node, text, fix) : ok(node, text)
  );
}

/** Reports for each service whether enough tasks are running and, if not, why. */
export function services(
  list: readonly ApiService[],
  tasks: readonly ApiTask[],
  nowMs: number,
): Finding[] {
  const found = list.map((service) => {
    const { RunningTasks = 0 } = service.ServiceStatus ?? {};
    const DesiredTasks = Math.max(wantedTasks(service), nodesWithTask(service, tasks));
    const Name = service.Spec.Name ?? service.ID;
    const pending = tasks.filter((task) =>
      task.ServiceID === service.ID && task.Status.State === "pending" &&
      // Ignore replaced tasks: a replaced task that never got a node stays pending forever.
      compareStates(task.DesiredState, "complete") <= 0 &&
      nowMs - Date.parse(task.Status.Timestamp ?? task.CreatedAt ?? "") > PENDING_MS
    );
    if (pending.length > 0) {
      const reasons = new Set(pending.map(({ Status }) => Status.Err || Status.Message || "waits"));
      const [waits] = [...reasons].flatMap((reason) => dataAdvice(reason) ?? []);
      if (waits) return trouble(Name, waits.problem, waits.advice);
      return trouble(
        Name,
        `${pending.length} of its tasks fit no node: ${
          [...reasons].slice(0, NAMED_TASKS).join("; ")
        }`,
        "change its constraints or reservations, or add a node that fits",
      );
    }
    if (service.Schedule) {
      if (isStopped(service.Spec)) return ok(Name, "it is stopped, with its schedule");
      // With the restart condition `any`, the tasks should run all the time, and the schedule only
      // restarts them. Missing tasks then get the same warning as in an ordinary service, below.
      const isServing = restartPolicyOf(service.Spec).Condition === "any";
      if (!isServing || RunningTasks >= DesiredTasks) return lastRun(Name, service.Schedule, nowMs);
    }
    if (DesiredTasks === 0 && service.Spec.Mode?.ReplicatedJob) {
      return ok(Name, "its job is complete");
    }
    if (RunningTasks >= DesiredTasks) return ok(Name, `${RunningTasks} of ${DesiredTasks} run`);
    const failed = tasks.filter((task) => task.ServiceID === service.ID && task.Status.Err)
      .toSorted((a, b) => time(b) - time(a))[0];
    return warning(
      Name,
      `${RunningTasks} of ${DesiredTasks} run${
        failed ? `; last: ${failed.Status.Err} (${humanDuration(nowMs - time(failed))} ago)` : ""
      }`,
      `fleet diagnose ${shellWord(Name)}`,
    );
  });
  return found;
}

/**
 * The number of nodes on which a global service should run. As in Docker, `DesiredTasks` omits the
 * nodes where a task waits for its restart.
 */
function nodesWithTask({ ID, Spec }: ApiService, tasks: readonly ApiTask[]): number {
  if (!Spec.Mode?.Global) return 0;
  const wanted = tasks.filter(({ ServiceID, DesiredState }) =>
    ServiceID === ID && (DesiredState === "ready" || DesiredState === "running")
  );
  return new Set(wanted.map(({ NodeID }) => NodeID)).size;
}

/**
 * Returns the number of tasks that should be running now. `DesiredTasks` is too high for a finished
 * job, because the API keeps reporting the job's full concurrency in that field.
 */
function wantedTasks({ ServiceStatus = {}, Spec }: ApiService): number {
  const { DesiredTasks = 0, CompletedTasks = 0 } = ServiceStatus;
  const job = Spec.Mode?.ReplicatedJob;
  if (!job) return DesiredTasks;
  const total = job.TotalCompletions ?? job.MaxConcurrent ?? 1;
  return Math.min(DesiredTasks, Math.max(0, total - CompletedTasks));
}

/**
 * The states of a scheduled run that cause a warning. `running` is not listed: if a run hangs, the
 * next run is skipped, and the skipped run causes the warning.
 */
const BAD_RUNS: Readonly<Record<string, string>> = {
  failed: "failed",
  missed: "was missed",
  skipped: "was skipped",
};

/** Checks a scheduled service by its last run, because a job has no tasks between its runs. */
function lastRun(name: string, { Runs }: ApiSchedule, nowMs: number): Finding {
  const last = Runs.findLast(({ State }) => State !== "replaced");
  const what = BAD_RUNS[last?.State ?? ""];
  if (!last || what === undefined) {
    return ok(name, last ? `its last run: ${last.State}` : "its first run is not due yet");
  }
  const ago = humanDuration(Math.max(0, nowMs - Date.parse(last.Until ?? last.Due)));
  return warning(
    name,
    `its last run ${what}: ${last.Err} (${ago} ago)`,
    `fleet service ps ${shellWord(name)}`,
  );
}

const time = (task: ApiTask) => Date.parse(task.Status.Timestamp ?? "") || 0;

/** Checks that all nodes run the same version of fleet. */
export function versions(byNode: ReadonlyMap<string, string>): Finding[] {
  const seen = new Map<string, string[]>();
  for (const [node, version] of byNode) seen.set(version, [...seen.get(version) ?? [], node]);
  if (seen.size === 0) return [];
  if (seen.size === 1) return [ok("cluster", `every node runs fleet ${[...seen.keys()][0]}`)];
  const text = [...seen].map(([version, nodes]) => `${version} on ${nodes.join(", ")}`).join("; ");
  return [warning("cluster", `several versions: ${text}`, "fleet upgrade --all")];
}
