/**
 * The job that moves data to another node. In the phase `copy` its tasks still run, and in `switch`
 * they are stopped. All sources take each step together, so all data moves or none.
 */
import { factsOf, FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import { timeMs } from "@/src/model/meta.ts";
import { beginWith, type JobKind } from "@/src/roles/manager/job_runner.ts";
import { DATA_CALLS, namesInTheWay } from "../../jobs/data_calls.model.ts";
import {
  callWithRetries,
  type JobLimits,
  type JobLink,
  onAllNodes,
  retrying,
  whenUnused,
} from "../../jobs/job_link.calls.ts";
import { replaceOnNodes } from "../../replace/calls/replace_steps.ts";
import { pullImagesOnTarget, runningTasksWith } from "./pull_images.ts";
import { refuseOtherNames } from "../../inventory/leader/other_names.ts";
import type { Passed, VolumeWork } from "../../jobs/volume_work.leader.ts";
import { inProjectOn, sendEdit } from "../../inventory/send_edits.calls.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { findInnerOwner, findStranger } from "../../jobs/find_stranger.calls.ts";
import { servicesOfProject } from "@/src/model/relations.ts";
import { findTakenPort } from "@/src/model/ports/find_taken_port.ts";
import { arrivingParts, handoversToCheck } from "../core/arriving_parts.ts";
import { inTheWayText } from "../data_in_the_way.model.ts";
import type { View } from "@/src/model/view.ts";
import { leavingServices } from "../core/leaving_services.ts";
import { checkHostPaths } from "./host_paths.ts";
import { checkNoReaderLeft } from "../core/left_readers.ts";
import type { MoveEnd } from "../core/move_ends.ts";
import { checkStillData } from "../core/move_checks.ts";
import { checkNoOtherApp, stayingWithProject } from "../../inventory/core/inner_folders.ts";
import { stackLookups } from "../../jobs/stack_lookups.model.ts";
import { jobOfSource, moveFrom, type MoveJob } from "../move_job.model.ts";
import { checkEngineChains, needsChainsAfterStop } from "@/src/model/nodes/engine_chains.ts";

/**
 * Maximum number of copy passes while the tasks are still running. No further pass follows one that
 * took less than `SHORT_PASS_MS`, because little is then left to copy after the tasks stop.
 */
const MAX_PASSES = 4;

const SHORT_PASS_MS = 3_000;

const RETRY_MS = 2_000;

/** An interrupted copy pass resumes where it stopped. */
const LIMITS: JobLimits = { attempts: 10, retryMs: RETRY_MS, stopMs: 60_000 };

/** Moves share disks and the network. Further jobs wait without a time limit, and their tasks run. */
const MAX_MOVING = 8;

const PROGRESS_MS = 2_000;

export interface MoveRun {
  /** The leader's access to the store and the nodes. Its calls count as the job's progress. */
  readonly work: VolumeWork;
  /** As it was when this leader took it up. */
  readonly job: MoveJob;
  /** Aborted when the job has ended, or this manager no longer leads. */
  readonly signal: AbortSignal;
  /** Aborted only when this manager no longer leads. */
  readonly leading: AbortSignal;
  /** Runs after the success is stored. */
  onMoved(): void;
}

/** One source's share of the job. */
interface RunningMove extends MoveRun, JobLink {
  readonly move: VolumeMove;
  readonly names: readonly string[];
  /** The source. */
  readonly nodeId: string;
  readonly sent: {
    /** While the tasks ran. */
    bytes: number;
    /** After their stop. Absent if an earlier leader has put all data in place. */
    last?: Passed & { readonly names: readonly string[] };
  };
}

type Sources = readonly RunningMove[];

export const moveJob: JobKind<MoveRun, Sources> = {
  maxAtOnce: MAX_MOVING,
  retryMs: RETRY_MS,
  open: (run) =>
    run.job.Sources.map((source) => ({
      ...run.work.options,
      ...run,
      move: moveFrom(run.job, source),
      names: source.Names,
      limits: LIMITS,
      nodeId: source.From,
      sent: { bytes: 0 },
    })),
  steps: beginWith(beforeStop(prepareMove))
    .followedBy(beforeStop(copyWhileTasksRun))
    // The copy can have taken hours.
    .followedBy(beforeStop(refuseOlderFiles))
    .followedBy(stopTasks)
    .followedBy(forAllSources(sendLastChanges))
    .followedBy(forAllSources(confirmSent))
    .followedBy(replaceOnTarget)
    .followedBy(storeSuccess),
};

/** The first failure aborts the other sources, and ends the job with all data where it was. */
function forAllSources(step: (running: RunningMove) => Promise<void>) {
  return (sources: Sources): Promise<unknown> =>
    onAllNodes(sources[0]!, sources, (running, { signal }) => step({ ...running, signal }));
}

/** Skips the step if an earlier leader has stopped the tasks. */
function beforeStop(step: (running: RunningMove) => Promise<void>) {
  return forAllSources(async (running) => {
    if (running.move.Phase === "copy") await step(running);
  });
}

/** Checks both nodes, and brings the images and the person's edits to where they are needed. */
async function prepareMove(running: RunningMove): Promise<void> {
  const { move, names, signal } = running;
  // A task that writes to the same data under another name would not be stopped for the move.
  for (const nodeId of [move.From, move.To]) {
    await refuseOtherNames(running.work, { nodeId, names }, signal);
  }
  await refuseStrangerOnTarget(running);
  await refuseInnerOwners(running);
  await refuseUnfitTarget(running);
  await checkHostPaths(running, move, names);
  await pullImagesOnTarget(running, move, names);
  // The target may have the project's folder, where a person can have edited a file that the move
  // replaces. The edit goes to the source first. If that fails, the file is in the way.
  for (const name of inProjectOn(running.store, move.To, names)) {
    await sendEdit(running, { name, from: move.To, to: move.From }, signal).catch(() => {});
  }
  await refuseDataInTheWay(running);
  await refuseOlderFiles(running);
}

/** Otherwise a service would start on the target with an older state of its project's files. */
async function refuseOlderFiles(running: RunningMove): Promise<void> {
  const { move: { From, To: to, Stack: stack }, names, store, signal } = running;
  const data = names.map((Name) => ({ Name, NodeID: From }));
  const check = stackLookups(store)?.fileCheck(
    store,
    leavingServices(store, { data, stack, to }),
    to,
  );
  if (!check) return;
  const read = <T>(look: (view: View) => T) => Promise.resolve(look(store));
  const [refusal] = await retrying(running, From, () => check(running, read, signal));
  if (refusal !== undefined) throw new FleetError("conflict", refusal);
}

/** Fleet has chosen the target of a drain or a return, so nobody has given up the data there. */
const sparesUnique = ({ move }: RunningMove): boolean => move.Cause !== undefined;

/** The target checks this again just before it replaces its data. */
async function refuseDataInTheWay(running: RunningMove): Promise<void> {
  if (!sparesUnique(running)) return;
  const { work, move, names } = running;
  for (const handover of handoversToCheck(running.store, names, move.To)) {
    await callWithRetries(running, move.To, DATA_CALLS["data-compare"], handover);
  }
  const parts = arrivingParts(work.options.store, names, move.To);
  const call = DATA_CALLS["data-present"];
  const inTheWay = namesInTheWay(await callWithRetries(running, move.To, call, { parts }));
  if (inTheWay.length > 0) throw inTheWayRefusal(running, inTheWay);
}

function inTheWayRefusal({ work, move }: RunningMove, names: readonly string[]): FleetError {
  const node = nameOfNode(work.options.store, move.To);
  const command = move.Stack === undefined
    ? `fleet volume move ${shellWord(names[0]!)} ${shellWord(node)}`
    : `fleet stack move ${shellWord(move.Stack)} ${shellWord(node)}`;
  return new FleetError(
    "conflict",
    `${inTheWayText(node, names)}: take them away, or set them aside with ${command}`,
  );
}

/** Otherwise the tasks would stop for a move that the target then refuses. */
async function refuseStrangerOnTarget({ work, move, names, signal }: RunningMove): Promise<void> {
  const stranger = await findStranger(work.options, { nodeId: move.To, names }, signal);
  if (stranger === undefined) return;
  const node = nameOfNode(work.options.store, move.To);
  const what = names.map(dataTitle).join(" or ");
  throw new FleetError(
    "conflict",
    `container ${stranger} on ${node}, which belongs to no service, uses ${what}: stop it first`,
  );
}

/** A container that has stopped would find its folder empty, or replaced, at its next start. */
async function refuseInnerOwners({ work, move, names, signal }: RunningMove): Promise<void> {
  if (!names.some(isFolder)) return;
  for (const nodeId of [move.From, move.To]) {
    const owner = await findInnerOwner(work.options, { nodeId, names }, signal);
    if (!owner) continue;
    const node = nameOfNode(work.options.store, nodeId);
    throw new FleetError(
      "conflict",
      `container ${owner.container} on ${node}, which belongs to no service, has its data in ${owner.path}, and the move would take that away: remove the container, or mount only the folders that should move`,
    );
  }
}

/** Otherwise the data would move to a node on which its app cannot start. */
async function refuseUnfitTarget({ work, move, names, signal }: RunningMove): Promise<void> {
  const { store } = work.options;
  const ofProject = servicesOfProject(store, move.Stack ?? "")
    .flatMap(({ ID }) => [...store.tasksOfService(ID)])
    .filter(({ NodeID, Status }) => NodeID === move.From && Status.State === "running");
  const tasks = [
    ...names.flatMap((name) => runningTasksWith(store, name, move.From)),
    ...ofProject,
  ];
  const problem = await findTakenPort(work.options, { nodeId: move.To, tasks }, signal);
  if (problem) throw new FleetError("conflict", `${problem}: stop it, or publish another port`);
  const target = store.get("node", move.To);
  if (target && tasks.some(needsChainsAfterStop)) {
    await checkEngineChains(work.options, [target], signal);
  }
}

/**
 * Copies the data in several passes while tasks use it. Stops as soon as a pass finishes quickly,
 * after `MAX_PASSES` passes, or when no task uses the data.
 */
async function copyWhileTasksRun(running: RunningMove): Promise<void> {
  const { names, sent } = running;
  const { ID: id, From: from } = running.move;
  const { store, clock, perform } = running.work.options;
  let reportedMs = 0;
  const report = (bytes: number, total: number) => {
    if (clock.monotonic() - reportedMs < PROGRESS_MS) return;
    reportedMs = clock.monotonic();
    perform("volume.progress", { id, move: { Bytes: sent.bytes + bytes, Total: total } }).catch(
      () => {},
    );
  };
  for (let pass = 1;; pass++) {
    const beganMs = clock.monotonic();
    const { bytes, strangers } = await retrying(
      running,
      from,
      () => sendPass(running, names, "use", report),
    );
    const [foreignContainer] = strangers;
    if (foreignContainer !== undefined) {
      const what = names.map(dataTitle).join(" or ");
      throw new FleetError(
        "conflict",
        `container ${foreignContainer}, which belongs to no service, uses ${what}: stop it first`,
      );
    }
    sent.bytes += bytes;
    const isUnused = names.every((name) => runningTasksWith(store, name, from).length === 0);
    const isShort = clock.monotonic() - beganMs < SHORT_PASS_MS;
    if (isUnused || isShort || pass >= MAX_PASSES) return;
  }
}

/** The stored phase makes the cluster stop the tasks. */
async function stopTasks(sources: Sources): Promise<void> {
  const { work, move } = sources[0]!;
  if (move.Phase === "switch") return;
  const progress = { id: move.ID, move: { Phase: "switch" } } as const;
  const isMoving = await work.options.perform("volume.progress", progress);
  if (!isMoving) throw new FleetError("canceled", "the move has ended");
}

function whenSourceIsUnused<T>(running: RunningMove, act: () => Promise<T>): Promise<T> {
  return retrying(running, running.nodeId, () => whenUnused(running, running, act));
}

async function sendLastChanges(running: RunningMove): Promise<void> {
  const names = await namesNotYetOnTarget(running);
  if (names.length === 0) return;
  const passed = await whenSourceIsUnused(running, () => sendPass(running, names, "unused"));
  running.sent.last = { ...passed, names };
}

/** Repeats the checks whose answers can have changed, and has the source note what it has sent. */
async function confirmSent(running: RunningMove): Promise<void> {
  if (!running.sent.last) return;
  const { store, move } = running;
  const { names } = running.sent.last;
  const { ID: id, From: from, StartedAt: at } = move;
  checkStillData(store, { names: running.names, from }, move.Cause ? undefined : running.job.Named);
  // A reader or another app can have been deployed during the copy.
  checkNoReaderLeft(store, running.names, move);
  checkNoOtherApp(store, running.names, move);
  await refuseInnerOwners(running);
  // A mount can have outgrown the limits while the tasks stopped.
  await refuseOlderFiles(running);
  // With this note, the source can later set exactly that data aside. `inProject` has the paths
  // inside a compose project's folder, where text files stay.
  const inProject = inProjectOn(store, from, names);
  const staying = stayingWithProject(store, running.names, from);
  const note = { names, move: id, at, inProject, staying };
  await whenSourceIsUnused(
    running,
    () => callNode(running, from, DATA_CALLS["data-sent"], note, running),
  );
}

/** Waits for all replacements, because one failure must not interrupt the others. */
async function replaceOnTarget(sources: Sources): Promise<void> {
  const results = await Promise.allSettled(sources.map(putInPlace));
  const failure = results.find((result) => result.status === "rejected");
  if (!failure) return;
  for (const running of sources) await forgetCopiesOnTarget(running);
  throw failure.reason;
}

async function putInPlace(running: RunningMove): Promise<void> {
  if (!running.sent.last) return;
  const { To: to, StartedAt: at } = running.move;
  const { names, labels } = running.sent.last;
  const parts = arrivingParts(running.store, names, to)
    .map((part, i) => ({ ...part, labels: labels[i] ?? {} }));
  try {
    await replaceOnNodes(running, "replace", [{
      nodeId: to,
      request: { at, source: "incoming", parts, sparesUnique: sparesUnique(running) },
    }]);
  } catch (error) {
    const inTheWay = factsOf(error)?.dataInTheWay;
    throw inTheWay ? inTheWayRefusal(running, inTheWay) : error;
  }
}

async function storeSuccess(sources: Sources): Promise<void> {
  const { work, onMoved } = sources[0]!;
  const [first, ...others] = sources.map(successOf);
  if (await work.options.perform("volume.moved", { ...first!, others })) onMoved();
}

function successOf({ store, clock, move, sent }: RunningMove): MoveEnd {
  const stoppedMs = timeMs(jobOfSource(store, move.ID)?.StoppedAt) || clock.now();
  const PauseMs = Math.max(0, clock.now() - stoppedMs);
  const LastBytes = sent.last?.bytes ?? 0;
  return { id: move.ID, result: { PauseMs, Bytes: sent.bytes + LastBytes, LastBytes } };
}

/** The target deletes its standby copy just before it replaces the data, so that may be gone. */
async function forgetCopiesOnTarget({ move, names, work, leading }: RunningMove): Promise<void> {
  // The next leader continues the move, and needs the records for that.
  if (leading.aborted) return;
  for (const name of names) await work.options.perform("volume.copied", { name, lost: move.To });
}

/**
 * The volumes and folders that the target has yet to put in place. An earlier leader may have done
 * that for some. No task has used that data since, so it need not be sent again.
 */
async function namesNotYetOnTarget(running: RunningMove): Promise<string[]> {
  const { To: to, Phase, StartedAt: at } = running.move;
  const isResumed = Phase === "switch";
  const names: string[] = [];
  for (const name of running.names) {
    const isInPlace = isResumed &&
      await callWithRetries(running, to, DATA_CALLS["data-adopted"], { name, at });
    if (!isInPlace) names.push(name);
  }
  return names;
}

/**
 * Sends the data once. `quiet` is `use` while the tasks run, and `unused` for the last pass,
 * after they have stopped.
 */
async function sendPass(
  { move, signal, work }: RunningMove,
  names: readonly string[],
  quiet: "use" | "unused",
  report?: (bytes: number, total: number) => void,
): Promise<Passed> {
  const { From: from, To: to, StartedAt: at } = move;
  const request = { names, from, to, store: "incoming", quiet } as const;
  return await work.pass(quiet === "unused" ? { ...request, at } : request, signal, report);
}
