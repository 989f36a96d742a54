import { failures, isFailed, isWanted, logOf, newestFirst, sinceMs } from "./failures.ts";
import { shellWord } from "../../base/shell_words.ts";
import { humanDuration } from "../../base/duration.ts";
import type { View } from "../../model/view.ts";
import { type Task, waitOf } from "../../model/tasks/task.ts";
import { isStopped } from "../../model/services/stopped.ts";
import { restartPolicyOf } from "../../model/services/defaults.ts";
import { dataAdvice } from "../../model/data/data_waits.ts";
import { awaitedBy } from "../../model/services/dependencies.ts";
import { replicaCount } from "../../model/services/service_status.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { reservationOf } from "../data/jobs/reservation.ts";
import { STACK_LABEL } from "../data/location/task_data.ts";
import {
  type Action,
  action,
  type Check,
  fine,
  type Problem,
  START_MS,
} from "../../model/problem.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import { awaitedNodes, idleMachines, nodesOf } from "./absent_nodes.ts";
import { changeStep } from "./change_step.ts";
import { isEntrance } from "../../model/services/entrances.ts";
import type { NextStep } from "../../model/app_verdict.ts";
import { withCrashes } from "../../model/tasks/task_restarts.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import { isClosed, modeOf, type Service } from "../../model/services/service.ts";
import { projectSwitches } from "../data/jobs/stop_order.ts";

/** A longer wait for a node is an error. */
export const PENDING_MS = 5_000;
const NAMED_REASONS = 3;

const reasonOf = ({ Status }: Task): string => Status.Err || Status.Message || Status.State;
const reasonsOf = (tasks: readonly Task[]): string =>
  [...new Set(tasks.map(reasonOf))].sort().slice(0, NAMED_REASONS).join("; ");

/** Docker's errors begin with `task:`, which tells a person nothing. */
const failureText = (task: Task): string =>
  reasonOf(task).replace(/^task: non-zero exit \((\d+)\)/, "its program ends with exit code $1");

/** Whether enough tasks of a service run and, if not, why. */
export function* serviceChecks(view: View, service: Service, nowMs: number): Iterable<Check> {
  const { ID, Spec, UpdateStatus: update } = service;
  // A safe update tells its own result.
  if (isClosed(service)) return;
  const [Subject, Page] = [Spec.Name ?? ID, `#/service/${ID}`];
  const WayOut = `fleet diagnose ${shellWord(Subject)}`;
  const own = { Subject, Page, Severity: "warning", WayOut } as const;
  const diagnose = { Aim: "To see why", Command: WayOut };
  const Stack = Spec.Labels?.[STACK_LABEL] ?? "";
  const change = { ...action("Change…", `${Page}/change`, "deployer"), Stack };
  const back = service.PreviousSpec && update?.State !== "rollback_paused"
    ? [{ ...action("Roll back…", `${Page}/rollback`, "maintainer"), Stack }]
    : [];
  const tasks = withCrashes(view.tasksOfService(ID));
  const isLate = (task: Task) => nowMs - sinceMs(task) > PENDING_MS;
  const pending = tasks.filter((task) =>
    task.Status.State === "pending" && isWanted(task) && !waitsForStart(view, task, nowMs) &&
    !waitsForJob(view, task) && (isLate(task) || (task.Status.Err && task.DesiredState !== "ready"))
  );
  const late = pending.filter(isLate);
  const waits = (some: readonly Task[]) => waiting(view, service, some, change);
  const failed = failures(view, service, nowMs);
  const { running, wanted, finished, stopped = 0 } = replicaCount(view, service);
  const sick = tasks.filter((task) => isWanted(task) && poorHealth(task.Status) === "unhealthy");
  // A task in a crash loop runs now and then, so the failing slots count too.
  const servesNothing = running + finished === 0 || failed.length + sick.length >= wanted;
  const isDown = servesNothing && wanted > 0 && !modeOf(Spec).endsWith("-job") && !service.Schedule;
  const failing = isDown ? { ...own, IsDown: true } as const : own;
  if (late.length > 0) yield { ...failing, ...waits(late), Severity: "error" };
  // A short wait gets no advice that may cost data.
  else if (pending.length > 0) yield { ...waits(pending), ...failing };
  if (update?.State?.endsWith("paused")) {
    const task = failed[0] ?? tasks.filter(isFailed).sort(newestFirst)
      .find(({ SpecVersion }) => SpecVersion?.Index === service.SpecVersion?.Index);
    return yield {
      ...failing,
      Kind: "update-paused",
      Title: update.State === "paused" ? "The new version fails" : "The former version fails",
      Sentence: [update.Message || update.State, task?.Status.Err].filter(Boolean).join(": "),
      ...(task?.Status.Err && {
        Plain: `its ${update.State === "paused" ? "new" : "former"} version fails: ${
          failureText(task)
        }`,
      }),
      Next: back.length > 0
        ? {
          Aim: "To go back to the version before",
          Command: `fleet service rollback ${shellWord(Subject)}`,
        }
        : diagnose,
      WayOut: `${back.length > 0 ? "roll back, or " : ""}update again with a spec that works`,
      Tasks: failed.length,
      Actions: [...back, change],
      LogOf: logOf(task),
    };
  }
  // A scheduled job has no tasks between its runs, so it is judged by its last run.
  if (service.Schedule && (isStopped(Spec) || restartPolicyOf(Spec).Condition !== "any")) return;
  const count = `${running} of ${wanted} run`;
  const last = failed[0] ?? tasks.filter(({ Status }) => Status.Err).sort(newestFirst)[0];
  const ago = last && humanDuration(Math.max(0, nowMs - sinceMs(last)));
  const Sentence = last ? `${count}; last: ${reasonOf(last)} (${ago} ago)` : count;
  if (failed.length > 0) {
    const said = { ...failing, Sentence, Cause: reasonsOf(failed), Tasks: failed.length };
    const Plain = failureText(failed[0]!);
    const LogOf = logOf(last);
    const logs = LogOf ? [action("Logs", `#/logs/service/${ID}`, "viewer")] : [];
    return yield failed.some(({ Status }) => Status.Fault?.Pull)
      ? {
        ...said,
        Kind: "image-missing",
        Title: "Image cannot be pulled",
        Plain: `its image cannot be pulled: ${Plain}`,
        WayOut:
          'check the image\'s name and that the machine reaches its registry, or log in with "fleet registry login"',
        Next: changeStep(
          service,
          'A private image needs "fleet registry login". To correct a wrong name',
          `fleet service update --image IMAGE ${shellWord(Subject)}`,
        ),
        Actions: [{ ...change, Label: "Change image…" }],
      }
      : {
        ...said,
        Kind: "tasks-fail",
        Title: "Tasks fail",
        Plain,
        Next: diagnose,
        Actions: [...logs, ...back, change],
        LogOf,
      };
  }
  if (sick.length > 0) {
    return yield {
      ...failing,
      Kind: "tasks-fail",
      Title: "Health check fails",
      Sentence: `${count}; ${reasonsOf(sick)}`,
      Plain: `its health check fails: ${reasonsOf(sick)}`,
      Next: diagnose,
      WayOut:
        `see why with "${WayOut}", and mend the app or its health check; if the app hangs: fleet restart ${
          shellWord(Subject)
        }`,
      Tasks: sick.length,
      Actions: [change],
      LogOf: logOf(sick[0]),
    };
  }
  if (pending.length > 0) return;
  if (isStopped(Spec) && running === 0) {
    return yield fine(Subject, `stopped until: fleet start ${shellWord(Subject)}`);
  }
  if (stopped > 0 && running + finished + stopped >= wanted) {
    return yield {
      ...own,
      Kind: "tasks-stopped",
      Severity: "notice",
      Sentence: `${count}, ${stopped} stopped at the engine, as by "docker stop"`,
      WayOut: `fleet start ${shellWord(Subject)}`,
    };
  }
  if (finished > 0 && running + finished >= wanted) {
    const isServer = isEntrance(service) && !modeOf(Spec).endsWith("-job") && !service.Schedule;
    if (running > 0 || !isServer || service.Hold) {
      return yield fine(Subject, `${count}, ${finished} finished`);
    }
    const Command = `fleet restart ${shellWord(Subject)}`;
    return yield {
      ...own,
      Kind: "tasks-fail",
      Title: "A server has ended",
      Sentence: "its program has ended with exit code 0, and no restart policy starts it again",
      WayOut: Command,
      Next: { Aim: "To start it again", Command },
      IsDown: true,
      Tasks: finished,
      Actions: [change],
      LogOf: logOf(tasks.toSorted(newestFirst)[0]),
    };
  }
  const starting = tasks.filter(isWanted);
  const isOverdue = (task: Task) => nowMs - sinceMs(task) > START_MS;
  if (isDown && starting.length > 0 && starting.every(isOverdue) && !starting.some(waitsByPlan)) {
    return yield {
      ...failing,
      Kind: "tasks-missing",
      Title: "Tasks do not start",
      Sentence,
      Next: diagnose,
    };
  }
  yield running < wanted
    ? { ...own, Kind: "tasks-missing", Severity: "notice", Sentence }
    : fine(Subject, wanted === 0 && Spec.Mode?.ReplicatedJob ? "its job is complete" : count);
}

/** A task that is held back, or waits for a job or for other services, is not slow to start. */
const waitsByPlan = (task: Task): boolean =>
  task.DesiredState !== "running" || task.Status.State === "pending";

/** A wait for services that are still on their way is no fault. Each of them tells its own trouble. */
function waitsForStart(view: View, task: Task, nowMs: number): boolean {
  const isOnItsWay = (name: string) =>
    [...view.tasksOfService(view.byName("service", name)?.ID ?? "")]
      .some((one) => isWanted(one) && !isTerminal(one.Status.State));
  const awaited = awaitedBy(task);
  return awaited.length > 0 && awaited.every(isOnItsWay) && nowMs - sinceMs(task) < START_MS;
}

/** A move, a backup or a restore stops tasks by plan. A job without progress has its own problem. */
function waitsForJob(view: View, task: Task): boolean {
  if (waitOf(task)?.Kind !== "data-busy") return false;
  const service = view.get("service", task.ServiceID ?? "");
  return service && projectSwitches(view, service).length > 0 || dataNames(task).some((name) => {
    const volume = view.get("volume", name);
    return reservationOf(volume) !== undefined && volume?.Job?.Problem === undefined;
  });
}

function waiting(
  view: View,
  service: Service,
  tasks: readonly Task[],
  change: Action,
): Omit<Problem, "Subject" | "Severity"> {
  const [waits] = tasks.flatMap((task) => dataAdvice(task) ?? []);
  const [awaited] = tasks.flatMap(awaitedBy).sort();
  const usedNodes = nodesOf(view, [...view.tasksOfService(service.ID)]);
  const idle = idleMachines(view);
  const containers = tasks.length === 1 ? "its container" : `${tasks.length} of its containers`;
  const Next = awaited || idle.length > 0 ? undefined : stepToFit(service, tasks);
  return waits
    ? {
      Kind: "data-wait",
      Title: "Tasks wait for their data",
      Sentence: waits.problem,
      WayOut: waits.advice,
      Nodes: [...new Set([...awaitedNodes(tasks), ...idle])],
      Tasks: tasks.length,
      Actions: [action("Volumes", "#/volumes", "viewer")],
    }
    : {
      Kind: "node-wait",
      Title: "Tasks wait for a machine",
      Sentence: `${tasks.length} of its tasks fit no node: ${reasonsOf(tasks)}`,
      Plain: awaited ? reasonsOf(tasks) : `no machine can run ${containers}: ${reasonsOf(tasks)}`,
      Cause: reasonsOf(tasks),
      Nodes: [...new Set([...awaitedNodes(tasks), ...usedNodes, ...idle])],
      WayOut: awaited ? `fleet diagnose ${shellWord(awaited)}` : wayToFit(tasks, idle),
      ...(Next && { Next }),
      Tasks: tasks.length,
      Actions: [action("Machines", "#/nodes", "viewer"), change],
    };
}

/** Names constraints and reservations only if the service has some. */
function wayToFit(tasks: readonly Task[], [idle]: readonly string[]): string {
  const [command] = tasks.flatMap((task) => waitOf(task)?.Command ?? []);
  if (command) return command;
  if (idle) return `fleet node update --availability active ${shellWord(idle)}`;
  const hasRules = tasks.some(({ Spec }) =>
    Spec.Placement?.Constraints?.length || Object.keys(Spec.Resources?.Reservations ?? {}).length
  );
  return hasRules
    ? "change its constraints or reservations, or add a node that fits"
    : "give a node what it lacks, or add a node that fits";
}

/** Undefined if the wait names its own command. */
function stepToFit(service: Service, tasks: readonly Task[]): NextStep | undefined {
  if (tasks.some((task) => waitOf(task)?.Command)) return undefined;
  const { Placement, Resources } = tasks[0]!.Spec;
  const flags = [
    Placement?.Constraints?.length && "--constraint-rm CONSTRAINT",
    Resources?.Reservations?.MemoryBytes && "--reserve-memory SIZE",
    Resources?.Reservations?.NanoCPUs && "--reserve-cpu CPUS",
  ].filter(Boolean);
  if (flags.length === 0) {
    return { Aim: "To see which machines take apps", Command: "fleet node ls" };
  }
  const name = shellWord(service.Spec.Name ?? service.ID);
  const Command = `fleet service update ${flags.join(" ")} ${name}`;
  return changeStep(service, "Add a machine that fits. Or, to ask for less", Command);
}
