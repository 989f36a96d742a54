/**
 * The three steps of one move of data between nodes: prepare, copy while the tasks run, and switch
 * to the target once they have stopped.
 */
import { factsOf, FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import { DATA_CALLS, namesInTheWay } from "../../jobs/data_calls.model.ts";
import {
  callWithRetries,
  type JobLimits,
  type JobLink,
  retrying,
  whenUnused,
} from "../../jobs/job_link.calls.ts";
import { replaceOnNodes } from "../../replace/calls/replace_steps.ts";
import { pullImagesOnTarget, runningTasksWith } from "./pull_images.ts";
import { refuseOtherNames } from "../../inventory/leader/other_names.ts";
import type { LeaderVolumesOptions, Passed, VolumeWork } from "../../jobs/volume_work.leader.ts";
import { inProjectOn, sendEdit } from "@/src/features/stacks/project_files/calls/send_edits.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { findInnerOwner, findStranger } from "../../jobs/find_stranger.calls.ts";
import { servicesOfProject } from "@/src/model/relations.ts";
import { findTakenPort } from "@/src/features/stacks/placement/find_taken_port.calls.ts";
import { arrivingParts } from "../core/arriving_parts.ts";
import { inTheWayText } from "../data_in_the_way.model.ts";
import type { View } from "@/src/model/view.ts";
import {
  leavingFiles,
  whyFilesStay,
} from "@/src/features/stacks/project_files/calls/check_files_travel.ts";
import { leavingServices } from "../core/leaving_services.ts";
import { checkHostPaths } from "./host_paths.ts";
import { checkNoReaderLeft } from "../core/left_readers.ts";
import { checkStillData } from "../core/move_checks.ts";
import { checkNoOtherApp, stayingWithProject } from "../../inventory/core/inner_folders.ts";

/**
 * Maximum number of copy passes while the tasks are still running. No further pass follows one that
 * took less than `SHORT_PASS_MS`, because little is then left to copy after the tasks stop.
 */
const MAX_PASSES = 4;

const SHORT_PASS_MS = 3_000;

export const RETRY_MS = 2_000;

/** An interrupted copy pass resumes where it stopped. */
const LIMITS: JobLimits = { attempts: 10, retryMs: RETRY_MS, stopMs: 60_000 };

const PROGRESS_MS = 2_000;

export interface RunningMove {
  /** The leader's access to the store and the nodes. Its calls count as the move's progress. */
  readonly work: VolumeWork;
  readonly move: VolumeMove;
  /** The volumes that move together. */
  readonly names: readonly string[];
  /** Aborted when the move is cancelled, or this manager no longer leads. */
  readonly signal: AbortSignal;
  /** Aborted only when this manager no longer leads. */
  readonly leadership: AbortSignal;
  /**
   * Call this before recording the end of the move in the store. Otherwise that write would look
   * like a cancellation and abort `signal`.
   */
  readonly markEnded: () => void;
}

/**
 * Checks both nodes, and brings the images and the person's edits to where they are needed.
 * @param options the leader's own, whose calls do not count as the move's progress
 */
export async function prepareMove(
  running: RunningMove,
  options: LeaderVolumesOptions,
): Promise<void> {
  const { move, names, signal } = running;
  // A task that writes to the same data under another name would not be stopped for the move.
  for (const nodeId of [move.From, move.To]) {
    await refuseOtherNames(running.work, { nodeId, names }, signal);
  }
  await refuseStrangerOnTarget(running);
  await refuseInnerOwners(running);
  await refuseTakenPort(running);
  await checkHostPaths(linkOf(running), move, names);
  await pullImagesOnTarget(linkOf(running), move, names);
  // The target may have the project's folder, where a person can have edited a file that the move
  // replaces. The edit goes to the source first. If that fails, the file is in the way.
  for (const name of inProjectOn(options.store, move.To, names)) {
    await sendEdit(options, { name, from: move.To, to: move.From }, signal).catch(() => {});
  }
  await refuseDataInTheWay(running);
  await refuseOlderFiles(running);
}

/** Otherwise a service would start on the target with an older state of its project's files. */
export async function refuseOlderFiles(running: RunningMove): Promise<void> {
  const { move: { From, To: to, Stack: stack }, names, signal } = running;
  const link = linkOf(running);
  const { store } = link;
  const data = names.map((Name) => ({ Name, NodeID: From }));
  const files = leavingFiles(store, leavingServices(store, { data, stack, to }), to);
  const read = <T>(look: (view: View) => T) => Promise.resolve(look(store));
  const [refusal] = await retrying(link, From, () => whyFilesStay(link, files, read, signal));
  if (refusal !== undefined) throw new FleetError("conflict", refusal);
}

/** Fleet has chosen the target of a drain or a return, so nobody has given up the data there. */
const sparesUnique = ({ move }: RunningMove): boolean => move.Cause !== undefined;

/** The target checks this again just before it replaces its data. */
async function refuseDataInTheWay(running: RunningMove): Promise<void> {
  if (!sparesUnique(running)) return;
  const { work, move, names } = running;
  const parts = arrivingParts(work.options.store, names, move.To);
  const call = DATA_CALLS["data-present"];
  const inTheWay = namesInTheWay(await callWithRetries(linkOf(running), move.To, call, { parts }));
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
async function refuseTakenPort({ work, move, names, signal }: RunningMove): Promise<void> {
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
}

/**
 * Copies the data in several passes while tasks use it. Stops as soon as a pass finishes quickly,
 * after `MAX_PASSES` passes, or when no task uses the data. Returns the bytes sent.
 */
export async function copyWhileTasksRun(running: RunningMove): Promise<number> {
  const { names } = running;
  const { ID: id, From: from } = running.move;
  const { store, clock, perform } = running.work.options;
  let sent = 0;
  let reportedMs = 0;
  const report = (bytes: number, total: number) => {
    if (clock.monotonic() - reportedMs < PROGRESS_MS) return;
    reportedMs = clock.monotonic();
    perform("volume.progress", { id, move: { Bytes: sent + bytes, Total: total } }).catch(
      () => {},
    );
  };
  for (let pass = 1;; pass++) {
    const beganMs = clock.monotonic();
    const { bytes, strangers } = await retrying(
      linkOf(running),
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
    sent += bytes;
    const isUnused = names.every((name) => runningTasksWith(store, name, from).length === 0);
    const isShort = clock.monotonic() - beganMs < SHORT_PASS_MS;
    if (isUnused || isShort || pass >= MAX_PASSES) return sent;
  }
}

/**
 * Sends the last changes when the tasks have stopped, and has the target put the data in place on
 * its disk. Returns the bytes sent.
 */
export async function switchToTarget(running: RunningMove): Promise<number> {
  const { ID: id, From: from, To: to, StartedAt: at } = running.move;
  const link = linkOf(running);
  const whenSourceIsUnused = <T>(act: () => Promise<T>) =>
    retrying(link, from, () => whenUnused(link, { nodeId: from, names: running.names }, act));
  const names = await namesNotYetOnTarget(running);
  if (names.length === 0) return 0;
  const { bytes, labels } = await whenSourceIsUnused(() => sendPass(running, names, "unused"));
  checkStillData(running.work.options.store, running.names, from);
  // A reader or another app can have been deployed during the copy.
  checkNoReaderLeft(running.work.options.store, running.names, running.move);
  checkNoOtherApp(running.work.options.store, running.names, running.move);
  await refuseInnerOwners(running);
  // A mount can have outgrown the limits while the tasks stopped.
  await refuseOlderFiles(running);
  // The source notes what it has sent, so that it can later set exactly that data aside.
  // `inProject` has the paths inside a compose project's folder, where text files stay.
  const inProject = inProjectOn(running.work.options.store, from, names);
  const staying = stayingWithProject(running.work.options.store, running.names, from);
  const sent = { names, move: id, at, inProject, staying };
  await whenSourceIsUnused(() => callNode(link, from, DATA_CALLS["data-sent"], sent, link));
  const parts = arrivingParts(running.work.options.store, names, to)
    .map((part, i) => ({ ...part, labels: labels[i] ?? {} }));
  try {
    await replaceOnNodes(link, "replace", [{
      nodeId: to,
      request: { at, source: "incoming", parts, sparesUnique: sparesUnique(running) },
    }]);
  } catch (error) {
    await forgetCopiesOnTarget(running);
    const inTheWay = factsOf(error)?.dataInTheWay;
    throw inTheWay ? inTheWayRefusal(running, inTheWay) : error;
  }
  return bytes;
}

/** The target deletes its standby copy just before it replaces the data, so that may be gone. */
async function forgetCopiesOnTarget({ move, names, work, leadership }: RunningMove): Promise<void> {
  // The next leader continues the move, and needs the records for that.
  if (leadership.aborted) return;
  for (const name of names) await work.options.perform("volume.copied", { name, lost: move.To });
}

/**
 * The volumes and folders that the target has yet to put in place. An earlier leader may have done
 * that for some. No task has used that data since, so it need not be sent again.
 */
async function namesNotYetOnTarget(running: RunningMove): Promise<string[]> {
  const { To: to, Phase, StartedAt: at } = running.move;
  const link = linkOf(running);
  const isResumed = Phase === "switch";
  const names: string[] = [];
  for (const name of running.names) {
    const isInPlace = isResumed &&
      await callWithRetries(link, to, DATA_CALLS["data-adopted"], { name, at });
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

/** What the helpers for calls to nodes need: the store, the clock, a signal and retry limits. */
const linkOf = ({ work, signal }: RunningMove): JobLink => ({
  ...work.options,
  signal,
  limits: LIMITS,
});
