/** Watches a proof's clone start, and asks its nodes about its data. */
import { sleep } from "@/src/base/clock.ts";
import { type Judgement, judgeService } from "@/src/core/serving/judge.ts";
import { isUpAndWell } from "@/src/core/serving/ruling.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { ArgsOf, NodeCall } from "@/src/model/calls/node_call.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import { timeMs } from "@/src/model/meta.ts";
import { START_MS } from "@/src/model/problem.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import type { StepContext } from "@/src/features/backups/jobs/job_run.leader.ts";
import { dataParts } from "@/src/features/backups/records/model/project_parts.ts";
import type { Progress } from "@/src/features/stacks/records/model/stack.ts";
import { causeOf } from "@/src/features/stacks/verdict/deployment_findings.model.ts";
import { currentDeployment } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { UPDATE_CALLS } from "@/src/features/updates/job/model/update_calls.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { callWithRetries } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { type NamedSurvey, type Server, unopenedFolder } from "../core/data_verdict.ts";
import { keyOf, type OwnCheck } from "../core/own_checks.ts";
import type { FailedService } from "../core/start_verdict.ts";
import { PROOF_CALLS } from "../proof_calls.model.ts";

const POLL_MS = 1_000;
/** Each service must run for this long. */
const STEADY_MS = 15_000;
/** Without a health check, a server can appear this long after its container, or open its files. */
const SERVER_MS = { appears: 60_000, opens: 10 * 60_000 };
const SERVER_POLL_MS = 3_000;
/** A check is repeated for this long, because an app without a health check may still be starting. */
const CHECK_MS = 60_000;
const CHECK_POLL_MS = 10_000;

export interface CloneRun extends StepContext {
  /** The name of the clone's stack. */
  readonly stack: string;
}

const containerOf = ({ Status }: Task): string => Status.ContainerStatus?.ContainerID ?? "";

/** A server's work shows as no progress of the call, so these calls must not count as stalls. */
const ask = <C extends NodeCall>(run: CloneRun, nodeId: string, call: C, args: ArgsOf<C>) =>
  callWithRetries({ ...run, watch: undefined }, nodeId, call, args);

/** With `backupAt`, the nodes also read the SQLite files. No container may use the data then. */
export async function surveyParts(run: CloneRun, backupAt?: string): Promise<NamedSurvey[]> {
  const surveys: NamedSurvey[] = [];
  for (const { Name: name, NodeID, SavedAs: original = name } of dataParts(run.job().Parts)) {
    const args = { name, ...(backupAt !== undefined && { backupAt }) };
    surveys.push({ ...await ask(run, NodeID, PROOF_CALLS["proof-survey"], args), original });
  }
  return surveys;
}

/** The judge's answer on one service. */
interface Judged extends Judgement {
  readonly service: Service;
  /** Absent if no version has described the stack, so that it has no deployment. */
  readonly progress: Progress | undefined;
  /** Whether it is not meant to run, or has run well for long enough. */
  readonly isSteady: boolean;
}

/** Dependencies come first. A deployment leaves out the services that had failed at the backup. */
function judgeServices({ store, stack, clock }: CloneRun): Judged[] {
  const nowMs = clock.now();
  const awaited = currentDeployment(store, stack)?.Services ??
    servicesOf(store, stack).map(({ ID }) => ({ ID }));
  return awaited.flatMap((entry) => {
    const service = store.get("service", entry.ID);
    if (!service) return [];
    const progress = "State" in entry ? entry : undefined;
    const deployed = progress && { isChanged: false, minRunMs: progress.MinRunMs };
    const judgement = judgeService(store, service, { nowMs, ...(deployed && { deployed }) });
    const hasLasted = (judgement.run.sinceMs ?? nowMs) + STEADY_MS <= nowMs;
    const isSteady = judgement.answer === "rests" || (isUpAndWell(judgement) && hasLasted);
    return { ...judgement, service, progress, isSteady };
  });
}

/** Waits until the clone runs steadily, or has failed to. Returns since when its services run. */
export async function untilStarted(run: CloneRun): Promise<number> {
  const { store, clock, stack, signal } = run;
  while (currentDeployment(store, stack)?.Step === "judge") {
    await sleep(clock, POLL_MS, signal);
  }
  // A failed deployment gets this time too, because an app can crash until its database answers.
  const limitMs = currentDeployment(store, stack) ? 2 * STEADY_MS : START_MS;
  const giveUpMs = clock.monotonic() + limitMs;
  for (;; await sleep(clock, POLL_MS, signal)) {
    const judged = judgeServices(run);
    const isOver = judged.every(({ isSteady }) => isSteady) || clock.monotonic() > giveUpMs;
    if (isOver) return Math.max(0, ...judged.map(({ run }) => run.sinceMs ?? 0));
  }
}

/** The services that do not work now, with their logs. Dependencies come first. */
export async function failedServices(run: CloneRun): Promise<FailedService[]> {
  const { store, stack } = run;
  const hasConverged = currentDeployment(store, stack)?.Result === "converged";
  // A deployment knows the programs that do their work by exiting, and so are never steady.
  const unwell = judgeServices(run)
    .filter(({ answer, isSteady }) => hasConverged ? answer === "fails" : !isSteady);
  const toBlame = unwell.filter(({ state }) => state !== "waiting");
  const failures: FailedService[] = [];
  for (const { service, progress, why } of toBlame.length > 0 ? toBlame : unwell) {
    const task = store.get("task", progress?.Trouble?.Task ?? "") ?? newestTask(store, service);
    failures.push({
      service: keyOf(stack, service.Spec.Name),
      why: ((progress && causeOf(progress)) || why).replaceAll(`${stack}_`, ""),
      log: await logOf(run, task),
      refusedNames: await refusedNamesOf(run, task, service),
    });
  }
  return failures;
}

function newestTask(view: View, { ID }: Service): Task | undefined {
  return [...view.tasksOfService(ID)].filter(containerOf)
    .sort((a, b) => timeMs(b.CreatedAt) - timeMs(a.CreatedAt))[0];
}

async function logOf(run: CloneRun, task: Task | undefined): Promise<string[]> {
  if (!task?.NodeID || containerOf(task) === "") return [];
  const args = { container: containerOf(task) };
  const log = await callNode(run, task.NodeID, UPDATE_CALLS["update-log"], args, run)
    .catch(() => "");
  return log.split("\n").filter((line) => line !== "");
}

async function refusedNamesOf(
  run: CloneRun,
  task: Task | undefined,
  { Spec }: Service,
): Promise<readonly string[]> {
  if (!task?.NodeID) return [];
  return await ask(run, task.NodeID, PROOF_CALLS["proof-refused-names"], { service: Spec.Name! });
}

/** The running tasks of the clone, each with the key of its service. */
function runningTasks({ store, stack }: CloneRun): { service: string; task: Task }[] {
  return servicesOf(store, stack).flatMap(({ ID, Spec }) =>
    [...store.tasksOfService(ID)]
      .filter((task) => task.Status.State === "running" && containerOf(task) !== "")
      .map((task) => ({ service: keyOf(stack, Spec.Name), task }))
  );
}

/** Has each database server of the clone read all its tables, once it has opened them. */
export async function readServers(
  run: CloneRun,
  restored: readonly NamedSurvey[],
): Promise<Server[]> {
  const { clock, signal } = run;
  const startMs = clock.monotonic();
  const byTask = new Map<string, Server>();
  for (;; await sleep(clock, SERVER_POLL_MS, signal)) {
    for (const { service, task } of runningTasks(run)) {
      if (byTask.has(task.ID) && byTask.get(task.ID)!.state !== "starting") continue;
      const args = { container: containerOf(task) };
      const report = await ask(run, task.NodeID!, PROOF_CALLS["proof-server"], args);
      if (report) byTask.set(task.ID, { ...report, service, mounts: dataNames(task) });
    }
    const servers = [...byTask.values()];
    const isStarting = servers.some(({ state }) => state === "starting");
    if (!isStarting && !unopenedFolder({ restored, servers })) return servers;
    const limitMs = isStarting ? SERVER_MS.opens : SERVER_MS.appears;
    const hasFailed = currentDeployment(run.store, run.stack)?.Result === "failed";
    if (hasFailed || clock.monotonic() - startMs > limitMs) return servers;
  }
}

/** Runs the owner's check in one container of its service. Returns why it fails, if it does. */
export async function runOwnCheck(run: CloneRun, check: OwnCheck): Promise<string | undefined> {
  const giveUpMs = run.clock.monotonic() + CHECK_MS;
  for (;; await sleep(run.clock, CHECK_POLL_MS, run.signal)) {
    const failure = await tryOwnCheck(run, check);
    if (failure === undefined || run.clock.monotonic() > giveUpMs) return failure;
  }
}

async function tryOwnCheck(
  run: CloneRun,
  { service, ...command }: OwnCheck,
): Promise<string | undefined> {
  const { task } = runningTasks(run).find((running) => running.service === service) ?? {};
  if (!task) return `the check of ${service} has no running container`;
  const args = { container: containerOf(task), ...command };
  const failure = await ask(run, task.NodeID!, PROOF_CALLS["proof-command"], args);
  if (!failure) return undefined;
  const ended = `the check of ${service} has ended with code ${failure.code}`;
  return failure.output ? `${ended}: ${failure.output}` : ended;
}
