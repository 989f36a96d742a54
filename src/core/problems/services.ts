import {
  failures,
  isFailed,
  isWanted,
  logOf,
  newestFirst,
  reasonOf,
  reasonsOf,
  sinceMs,
} from "./failures.ts";
import { shellWord } from "../../base/shell_words.ts";
import { humanDuration } from "../../base/duration.ts";
import type { StoredFeature } from "../../model/objects.ts";
import type { View } from "../../model/view.ts";
import { isEvicted, type Task } from "../../model/tasks/task.ts";
import { isStopped } from "../../model/services/stopped.ts";
import { restartPolicyOf } from "../../model/services/defaults.ts";
import { replicaCount } from "../../model/services/service_status.ts";
import { STACK_LABEL } from "../data/location/task_data.ts";
import { action, type Check, fine, type Problem, START_MS } from "../../model/problem.ts";
import { poorHealth } from "../../model/tasks/task_health.ts";
import { awaitedNodes } from "./absent_nodes.ts";
import { changeStep } from "./change_step.ts";
import { isEntrance } from "../../model/services/entrances.ts";
import type { Action, NextStep } from "../../model/app_verdict.ts";
import { withCrashes } from "../../model/tasks/task_restarts.ts";
import { isClosed, isPaused, modeOf, type Service } from "../../model/services/service.ts";
import { servicesOfProject } from "../../model/relations.ts";
import { projectOf } from "../../model/stacks/project_home.ts";
import { PORTS_LABEL } from "../../model/ports/port_addresses.ts";
import { homelessPort } from "../serving/entrances.ts";
import { judgeService } from "../serving/judge.ts";
import { withCause } from "../../base/errors.ts";
import { isPausedAtEngine, unpauseCommand } from "../../model/containers/paused.ts";
import { isLate, waiting, waitsUnplanned } from "./service_waits.ts";

const failureText = (task: Task): string =>
  reasonOf(task).replace(/^non-zero exit \((\d+)\)/, "its program ends with exit code $1");

/** What a feature that deploys services knows about their earlier versions. */
export interface WaysBack extends StoredFeature {
  wayBack?(view: View, service: Service): WayBack | undefined;
}

export interface WayBack {
  /** Undoes the whole deployment that has changed the service. */
  readonly step: NextStep | undefined;
  /** Whether the service's own rollback would lead to a spec that has failed too. */
  readonly hasPreviousFailed: boolean;
}

/** What the checks of one service read. */
interface Survey {
  readonly view: View;
  readonly service: Service;
  readonly nowMs: number;
  readonly tasks: readonly Task[];
  /** The tasks that wait for a node or for their data, and not by plan. */
  readonly pending: readonly Task[];
  readonly failed: readonly Task[];
  /** The tasks that fail their health check. */
  readonly sick: readonly Task[];
  readonly count: ReturnType<typeof replicaCount>;
  readonly isDown: boolean;
}

/** Whether enough tasks of a service run and, if not, why. */
export function* serviceChecks(view: View, service: Service, nowMs: number): Iterable<Check> {
  // A safe update tells its own result.
  if (isClosed(service)) return;
  const survey = surveyOf(view, service, nowMs);
  if (survey.pending.length > 0) yield waitProblem(view, survey);
  const check = mainCheck(survey);
  if (check) yield check;
  const unreachable = portWithoutAddress(survey);
  if (unreachable) yield unreachable;
}

function surveyOf(view: View, service: Service, nowMs: number): Survey {
  const tasks = withCrashes(view.tasksOfService(service.ID));
  const pending = tasks.filter((task) => waitsUnplanned(view, task, nowMs));
  const failed = failures(view, service, nowMs);
  const count = replicaCount(view, service);
  const sick = tasks.filter((task) => isWanted(task) && poorHealth(task.Status) === "unhealthy");
  // A task in a crash loop runs now and then, so the failing slots count too.
  const servesNothing = count.running + count.finished === 0 ||
    failed.length + sick.length >= count.wanted && !runsAgain(view, service, failed, nowMs);
  const isDown = servesNothing && count.wanted > 0 && !isJobOrScheduled(service);
  return { view, service, nowMs, tasks, pending, failed, sick, count, isDown };
}

function runsAgain(view: View, service: Service, crashes: readonly Task[], nowMs: number): boolean {
  if (crashes.length === 0) return false;
  const { state, readiness } = judgeService(view, service, { nowMs, crashes });
  return readiness.State === "running" && state !== "restarting";
}

/** A paused update matters while its tasks fail, or some tasks still have the version before. */
function isUpdateStuck({ view, service, tasks, failed, nowMs }: Survey): boolean {
  if (!isPaused(service)) return false;
  if (failed.length > 0) return true;
  const current = new Set(judgeService(view, service, { nowMs }).run.tasks.map(({ ID }) => ID));
  return tasks.some((task) => isWanted(task) && !current.has(task.ID));
}

function portWithoutAddress({ view, service, nowMs }: Survey): Problem | undefined {
  const why = homelessPort(view, service);
  if (!why || judgeService(view, service, { nowMs }).state !== "unreachable") return undefined;
  return {
    ...warningOf(service),
    Kind: "port-address",
    Title: "A port names an address that no machine has",
    Sentence: `it ${why}`,
    WayOut: "give a machine that address, or publish the port at another one",
    Next: changeStep(
      service,
      "To publish it at another address",
      commandFor(service, `service update --container-label-add ${PORTS_LABEL}=ADDRESS:PORT:PORT`),
    ),
    Actions: [changeAction(service)],
  };
}

/** The first check that applies. Undefined if the service's wait or its last run says all. */
function mainCheck(survey: Survey): Check | undefined {
  const { service, failed } = survey;
  const { Spec } = service;
  if (isUpdateStuck(survey)) return pausedUpdate(survey);
  // A scheduled job has no tasks between its runs, so it is judged by its last run.
  if (service.Schedule && (isStopped(Spec) || restartPolicyOf(Spec).Condition !== "any")) {
    return undefined;
  }
  if (failed.some(({ Status }) => Status.Fault?.Pull)) return missingImage(survey);
  if (failed.length > 0) return failingTasks(survey);
  if (survey.sick.length > 0) return failingHealthCheck(survey);
  if (survey.pending.length > 0) return undefined;
  return pauseCheck(survey) ?? stopCheck(survey) ?? finishCheck(survey) ?? startCheck(survey);
}

function waitProblem(view: View, survey: Survey): Problem {
  const { service, pending, nowMs } = survey;
  const change = changeAction(service);
  const late = pending.filter((task) => isLate(task, nowMs));
  // A short wait gets no advice that may cost data.
  if (late.length === 0) return { ...waiting(view, service, pending, change), ...faultOf(survey) };
  return { ...faultOf(survey), ...waiting(view, service, late, change), Severity: "error" };
}

function pausedUpdate(survey: Survey): Problem {
  const { service, tasks, failed } = survey;
  const { State, Message } = service.UpdateStatus!;
  const version = State === "paused" ? "new" : "former";
  const task = failed[0] ??
    tasks.filter((one) => isFailed(one) && !isEvicted(one)).sort(newestFirst)
      .find(({ SpecVersion }) => SpecVersion?.Index === service.SpecVersion?.Index);
  const { back, ...warning } = rollbackOf(survey);
  return {
    ...faultOf(survey),
    ...warning,
    Kind: "update-paused",
    Title: task ? `The ${version} version fails` : "An update is unfinished",
    Sentence: [Message || State, task?.Status.Err].filter(Boolean).join(": "),
    ...(task?.Status.Err &&
      { Plain: withCause(`its ${version} version fails`, failureText(task)) }),
    Next: back ?? diagnoseStep(service),
    WayOut: `${back ? "roll back, or " : ""}update again${task ? " with a spec that works" : ""}`,
    Tasks: failed.length,
    Actions: [...back?.Actions ?? [], changeAction(service)],
    LogOf: logOf(task),
  };
}

function missingImage(survey: Survey): Problem {
  const { service, failed } = survey;
  return {
    ...failuresOf(survey),
    Kind: "image-missing",
    Title: "Image cannot be pulled",
    Plain: withCause("its image cannot be pulled", failureText(failed[0]!)),
    WayOut:
      'check the image\'s name and that the machine reaches its registry, or log in with "fleet registry login"',
    Next: changeStep(
      service,
      'A private image needs "fleet registry login". To correct a wrong name',
      commandFor(service, "service update --image IMAGE"),
    ),
    Actions: [{ ...changeAction(service), Label: "Change image…" }],
  };
}

function failingTasks(survey: Survey): Problem {
  const { service, failed } = survey;
  const LogOf = logOf(failed[0]);
  const logs = LogOf ? [action("Logs", `#/logs/service/${service.ID}`, "viewer")] : [];
  const { back, ...warning } = rollbackOf(survey);
  return {
    ...failuresOf(survey),
    ...warning,
    Kind: "tasks-fail",
    Title: "Tasks fail",
    ...nodesAwaitedByApp(survey),
    Plain: failureText(failed[0]!),
    Next: diagnoseStep(service),
    Actions: [...logs, ...back?.Actions ?? [], changeAction(service)],
    LogOf,
  };
}

/** The machines for which the app's other services wait. Their loss explains this service's trouble. */
function nodesAwaitedByApp({ view, service }: Survey): Pick<Problem, "Nodes"> {
  const project = projectOf(service.Spec);
  const others = project === undefined ? [] : servicesOfProject(view, project);
  const Nodes = awaitedNodes(
    others.flatMap(({ ID }) => [...view.tasksOfService(ID)]).filter(isWanted),
  );
  return Nodes.length > 0 ? { Nodes } : {};
}

function failingHealthCheck(survey: Survey): Problem {
  const { service, sick } = survey;
  const diagnose = commandFor(service, "diagnose");
  const restart = commandFor(service, "restart");
  return {
    ...faultOf(survey),
    Kind: "tasks-fail",
    Title: "Health check fails",
    ...nodesAwaitedByApp(survey),
    Sentence: `${countText(survey)}; ${reasonsOf(sick)}`,
    Plain: withCause("its health check fails", reasonsOf(sick)),
    Next: diagnoseStep(service),
    WayOut:
      `see why with "${diagnose}", and mend the app or its health check; if the app hangs: ${restart}`,
    Tasks: sick.length,
    Actions: [changeAction(service)],
    LogOf: logOf(sick[0]),
  };
}

/** Undefined unless a person has paused a container. */
function pauseCheck({ service, tasks, count }: Survey): Check | undefined {
  const paused = tasks.filter(isPausedAtEngine);
  if (!paused[0]) return undefined;
  return {
    ...warningOf(service),
    Kind: "tasks-paused",
    Severity: "notice",
    Sentence: `${paused.length} of ${count.wanted} paused at the engine, as by "docker pause"`,
    WayOut: unpauseCommand(paused[0]),
  };
}

/** Undefined unless a person has stopped the replicas that do not run. */
function stopCheck(survey: Survey): Check | undefined {
  const { service, count: { running, wanted, finished, stopped = 0 } } = survey;
  const start = commandFor(service, "start");
  if (isStopped(service.Spec) && running === 0) {
    return fine(nameOf(service), `stopped until: ${start}`);
  }
  if (stopped === 0 || running + finished + stopped < wanted) return undefined;
  return {
    ...warningOf(service),
    Kind: "tasks-stopped",
    Severity: "notice",
    Sentence: `${countText(survey)}, ${stopped} stopped at the engine, as by "docker stop"`,
    WayOut: start,
  };
}

/** Undefined unless the replicas that do not run have finished. */
function finishCheck(survey: Survey): Check | undefined {
  const { service, tasks, count: { running, wanted, finished } } = survey;
  if (finished === 0 || running + finished < wanted) return undefined;
  const isServer = isEntrance(service) && !isJobOrScheduled(service);
  if (running > 0 || !isServer || service.Hold) {
    return fine(nameOf(service), `${countText(survey)}, ${finished} finished`);
  }
  const Command = commandFor(service, "restart");
  const restart = actionOn(service, "Restart…", "restart", "maintainer");
  return {
    ...warningOf(service),
    Kind: "tasks-fail",
    Title: "A server has ended",
    Sentence: "its program has ended with exit code 0, and no restart policy starts it again",
    WayOut: Command,
    Next: { Aim: "To start it again", Command, Actions: [restart] },
    IsDown: true,
    Tasks: finished,
    Actions: [restart, changeAction(service)],
    LogOf: logOf(tasks.toSorted(newestFirst)[0]),
  };
}

/** Whether the replicas have started, are on their way, or are overdue. */
function startCheck(survey: Survey): Check {
  const { service, nowMs, count: { running, wanted } } = survey;
  const starting = survey.tasks.filter(isWanted);
  const isOverdue = (task: Task) => nowMs - sinceMs(task) > START_MS && !waitsByPlan(task);
  const Sentence = countAndLastError(survey);
  if (survey.isDown && starting.length > 0 && starting.every(isOverdue)) {
    return {
      ...faultOf(survey),
      Kind: "tasks-missing",
      Title: "Tasks do not start",
      Sentence,
      Next: diagnoseStep(service),
    };
  }
  if (running < wanted) {
    return { ...warningOf(service), Kind: "tasks-missing", Severity: "notice", Sentence };
  }
  const isComplete = wanted === 0 && service.Spec.Mode?.ReplicatedJob;
  return fine(nameOf(service), isComplete ? "its job is complete" : countText(survey));
}

const nameOf = ({ ID, Spec }: Service): string => Spec.Name ?? ID;
const pageOf = ({ ID }: Service): string => `#/service/${ID}`;
const commandFor = (service: Service, verb: string): string =>
  `fleet ${verb} ${shellWord(nameOf(service))}`;
const diagnoseStep = (service: Service): NextStep => ({
  Aim: "To see why",
  Command: commandFor(service, "diagnose"),
});

/** The fields that all problems of a service begin with. */
function warningOf(service: Service) {
  const WayOut = commandFor(service, "diagnose");
  return { Subject: nameOf(service), Page: pageOf(service), Severity: "warning", WayOut } as const;
}

/** Like {@link warningOf}, for a problem that can take the service down. */
function faultOf({ service, isDown }: Survey) {
  return isDown ? { ...warningOf(service), IsDown: true } as const : warningOf(service);
}

function failuresOf(survey: Survey) {
  const { failed } = survey;
  const Sentence = countAndLastError(survey);
  return { ...faultOf(survey), Sentence, Cause: reasonsOf(failed), Tasks: failed.length };
}

function actionOn(service: Service, label: string, dialog: string, role: Action["Role"]): Action {
  const Stack = service.Spec.Labels?.[STACK_LABEL] ?? "";
  return { ...action(label, `${pageOf(service)}/${dialog}`, role), Stack };
}

const changeAction = (service: Service): Action =>
  actionOn(service, "Change…", "change", "deployer");

interface Rollback {
  /** The step back to a version that has worked; undefined if there is none. */
  readonly back: NextStep | undefined;
  readonly RollbackWarning?: string;
}

function rollbackOf({ view, service }: Survey): Rollback {
  const features: readonly WaysBack[] = view.features;
  const { step, hasPreviousFailed } =
    features.map((feature) => feature.wayBack?.(view, service)).find(Boolean) ?? {};
  if (!service.PreviousSpec) return { back: step };
  if (hasPreviousFailed || service.UpdateStatus?.State === "rollback_paused") {
    const way = step ? ` A deployer can go back further: ${step.Command}` : "";
    return { back: step, RollbackWarning: `These earlier settings have failed too.${way}` };
  }
  const own = actionOn(service, "Roll back…", "rollback", "maintainer");
  const back = {
    Aim: "To go back to the version before",
    Command: step?.Command ?? commandFor(service, "service rollback"),
    Actions: [...step?.Actions ?? [], own],
  };
  return { back };
}

const countText = ({ count }: Survey): string => `${count.running} of ${count.wanted} run`;

function countAndLastError(survey: Survey): string {
  const { failed, tasks, nowMs } = survey;
  const last = failed[0] ?? tasks.filter(({ Status }) => Status.Err).sort(newestFirst)[0];
  if (!last) return countText(survey);
  const ago = humanDuration(Math.max(0, nowMs - sinceMs(last)));
  return `${countText(survey)}; last: ${reasonOf(last)} (${ago} ago)`;
}

const isJobOrScheduled = ({ Spec, Schedule }: Service): boolean =>
  modeOf(Spec).endsWith("-job") || Boolean(Schedule);

/** A task that is held back, or waits for a job or for other services, is not slow to start. */
const waitsByPlan = (task: Task): boolean =>
  task.DesiredState !== "running" || task.Status.State === "pending";
