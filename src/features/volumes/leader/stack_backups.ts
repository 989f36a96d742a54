/** Backs up a stack: one snapshot on each node, all of one moment, and then the record. */
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { nameOfNode } from "../../../core/data/reasons.ts";
import { callNode } from "../../../model/call_node.ts";
import type { NodeCallOptions } from "../../../model/call_node.ts";
import { timeMs, timeText } from "../../../model/meta.ts";
import type { ArgsOf } from "../../../model/node_call.ts";
import { dataTitle } from "../../../model/task_data.ts";
import { clusterOf } from "../../../model/view.ts";
import type { View } from "../../../model/view.ts";
import { hasToStop, serviceLabels } from "../core/backups.ts";
import { noRepository } from "../core/control/volume_backups.ts";
import { namesOf, stackHoldings } from "../core/stack_data.ts";
import { backupCover } from "../core/cover.ts";
import { lineagesOf } from "../core/lineage.ts";
import { gapsOf } from "./backup_gaps.ts";
import { planOf } from "../core/stack_schedules.ts";
import { codeOf, stateOf } from "../core/stack_state.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import type { BackupSubject } from "../model/backup_calls.ts";
import { accessOf } from "../model/backup_repository.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import { MAX_RECORD_CHARS, NEVER, PIECE_CHARS, sealingPassword } from "../model/stack_backup.ts";
import type { StackJob, StackPart, StackRecord, StackState } from "../model/stack_backup.ts";
import { MAX_NAMED_SLOTS, MAX_STOPPED_MS } from "./backup_requests.ts";
import type { BackupRequests } from "./backup_requests.ts";
import { atOneMoment } from "./moment.ts";
import { refuseOtherNames } from "./other_names.ts";
import type { VolumeWork } from "./work.ts";
import { untilOneOffsEnd } from "./one_offs.ts";
import { reservationOf } from "../../../core/data/reservation.ts";

export interface StackRun {
  readonly work: VolumeWork;
  readonly requests: BackupRequests;
  /** The stack's name. */
  readonly name: string;
  readonly job: StackJob;
  /** Aborts when the job has ended or this manager no longer leads. */
  readonly signal: AbortSignal;
}

interface Surroundings {
  /** Aborts only when this manager no longer leads. */
  readonly leading: AbortSignal;
  /** Removes old snapshots, and returns why that failed. */
  tidy(
    nodeId: string,
    request: ArgsOf<typeof BACKUP_CALLS["backup-tidy"]>,
  ): Promise<string | undefined>;
}

/** The job's work on one node. */
interface Share {
  readonly nodeId: string;
  readonly names: readonly string[];
  readonly request: BackupSubject;
}

/** @throws FleetError conflict */
export function repositoryAccess(view: View): RepositoryAccess {
  const { BackupRepository: repository, ID } = clusterOf(view) ?? {};
  if (repository) return accessOf(repository, ID);
  throw noRepository();
}

/** Runs `act` for all nodes at once. The first failure ends the others, and names its node. */
export async function onAllNodes<S extends { readonly nodeId: string }, T>(
  { work, signal: caller }: StackRun,
  shares: readonly S[],
  act: (share: S, signal: AbortSignal) => Promise<T>,
): Promise<T[]> {
  const failed = new AbortController();
  const signal = AbortSignal.any([caller, failed.signal]);
  const results = await Promise.all(
    shares.map((share) =>
      act(share, signal).catch((error: unknown) => {
        const node = nameOfNode(work.options.store, share.nodeId);
        failed.abort(new FleetError(kindOf(error), `${node}: ${messageOf(error)}`));
      })
    ),
  );
  signal.throwIfAborted();
  return results as T[];
}

function sharesOf(view: View, stack: string, { Parts, Scheduled }: StackJob): Share[] {
  return [...Map.groupBy(Parts, ({ NodeID }) => NodeID)].map(([nodeId, parts]) => {
    const names = namesOf(parts);
    const request: BackupSubject = {
      ...{ access: repositoryAccess(view), stack, name: names[0]!, others: names.slice(1) },
      slots: Object.fromEntries(
        parts.map((one) => [one.Name, one.Slots.slice(0, MAX_NAMED_SLOTS)]),
      ),
      node: nameOfNode(view, nodeId),
      services: serviceLabels(view, names, nodeId),
      isByHand: !Scheduled,
      lineages: lineagesOf(view, names, nodeId),
      execLabel: planOf(view, stack)?.ExecLabel,
    };
    return { nodeId, names, request };
  });
}

/** @throws FleetError if there is no whole backup */
export async function backUpStack(run: StackRun, { leading, tidy }: Surroundings): Promise<void> {
  const { work, requests, name, job, signal } = run;
  const { store, perform } = work.options;
  const shares = sharesOf(store, name, job);
  // If this manager no longer leads, the new leader repeats the backup and runs these commands.
  const afterwards = async (isSaved: boolean): Promise<string[]> =>
    leading.aborted ? [] : (await Promise.all(shares.map(({ nodeId, names, request }) => {
      const services = { ...request.services, ...serviceLabels(store, names, nodeId) };
      return requests.ask(nodeId, BACKUP_CALLS["backup-after"], { ...request, services, isSaved }, {
        signal: leading,
      })
        .then(() => [], (error: unknown) => [`${request.node}: ${messageOf(error)}`]);
    }))).flat();
  let outcome: Outcome;
  let Backup: string;
  try {
    outcome = await saveData(run, shares);
    Backup = await writeRecord(run, shares[0]!, outcome);
  } catch (error) {
    const reasons = new Set([messageOf(error), ...await afterwards(false)]);
    throw new FleetError("unavailable", [...reasons].join("; afterwards, "));
  }
  const { parts: saved, state, ...sizes } = outcome;
  const notes = await afterwards(true);
  const { nodeId, request } = shares[0]!;
  // A backup by hand after an accident must not displace the good backup of the same day.
  const { Schedule = NEVER, Keep = {} } = planOf(store, name) ?? {};
  const keep = job.Scheduled || Schedule === NEVER ? Keep : {};
  const stays = await tidy(nodeId, { ...request, keep });
  // A person can change the exclusions while the backup runs.
  const excluded = [...job.LeftOut ?? [], ...store.get("backup", name)?.Exclude ?? []].filter((
    one,
  ) => !namesOf(saved).includes(one));
  const { uncovered } = backupCover(store, name, excluded);
  const elsewhere = namesOf(uncovered).filter((one) =>
    !job.LeftOut?.includes(one) && !namesOf(saved).includes(one)
  );
  const gaps = await gapsOf(work, { id: Backup, nodeId, request, uncovered }, signal);
  signal.throwIfAborted();
  const result = {
    ...{ ...sizes, ...gaps, Backup, ...(state.Version && { StackVersion: state.Version.Number }) },
    ...(stays !== undefined && notes.length === 0 && { BackupsStay: true }),
    ...((stays !== undefined || notes.length > 0) &&
      { Note: notes.concat(stays ?? []).join("; ") }),
    ...(elsewhere.length > 0 && { Elsewhere: elsewhere }),
  };
  await perform("stack.job-ended", { name, id: job.ID, result, saved });
}

interface Outcome {
  readonly parts: readonly Required<StackPart>[];
  readonly state: StackState;
  readonly At: string;
  readonly Bytes: number;
  readonly Added: number;
  readonly PauseMs: number;
}

async function saveData(run: StackRun, shares: readonly Share[]): Promise<Outcome> {
  const { work, requests, name, job, signal } = run;
  const { store, clock, perform } = work.options;
  // An earlier leader may have stopped the tasks, whose labels are then unknown.
  const wasStopped = job.Phase === "stop";
  const stopped = job.Parts.filter(({ Name, NodeID }) =>
    wasStopped
      ? reservationOf(store.get("volume", Name))?.Stops?.includes(NodeID)
      : hasToStop(store, [Name], NodeID)
  );
  const parents = wasStopped ? [] : await onAllNodes(run, shares, async (share, signal) => {
    const names = namesOf(stopped.filter(({ NodeID }) => NodeID === share.nodeId));
    const stops = names.length > 0;
    if (stops) await refuseOtherNames(work, { nodeId: share.nodeId, names }, signal);
    const request = { ...share.request, ...(stops && { quiet: "unused" as const }) };
    return await requests.ask(share.nodeId, BACKUP_CALLS["backup-read"], request, { signal });
  });
  if (stopped.length === 0) {
    return await requests.patiently(signal, () => saveMoment(run, shares, parents, signal));
  }
  if (!wasStopped) await untilOneOffsEnd(work.options, stopped, signal);
  const tasks = stopped.map(({ Name, NodeID }) =>
    requests.runningWith([Name], NodeID) || +wasStopped
  );
  const progress = { name, id: job.ID };
  await perform("stack.job-progress", { ...progress, job: { Phase: "stop" }, stopped });
  const beganMs = timeMs(store.get("backup", name)?.Job?.StoppedAt) || clock.now();
  const limit = AbortSignal.timeout(MAX_STOPPED_MS);
  try {
    for (const { Name, NodeID } of stopped) {
      const ask = () =>
        callNode(work.options, NodeID, BACKUP_CALLS["backup-unused"], { name: Name }, { signal });
      await requests.whenUnused({ NodeID }, Name, ask, signal);
    }
    const outcome = await saveMoment(run, shares, parents, AbortSignal.any([signal, limit]));
    return { ...outcome, PauseMs: Math.max(0, clock.now() - beganMs) };
  } catch (error) {
    if (!limit.aborted) throw error;
    const minutes = MAX_STOPPED_MS / 60_000;
    throw new FleetError(
      "unavailable",
      `the repository took longer than ${minutes} minutes, so the tasks start again`,
    );
  } finally {
    // The commands after the backup need the containers, also after a failure.
    if (!signal.aborted) {
      await perform("stack.job-progress", { ...progress, job: { Phase: "run" } });
      await Promise.all(
        stopped.map(({ Name, NodeID }, i) => requests.whenBack([Name], NodeID, tasks[i]!, signal)),
      );
    }
  }
}

async function saveMoment(
  { work, name, job }: StackRun,
  shares: readonly Share[],
  parents: readonly string[],
  signal: AbortSignal,
): Promise<Outcome> {
  const { store, clock } = work.options;
  const [state, moment] = [stateOf(store, name), `${job.ID}-${clock.now()}`];
  const calls = shares.map(({ nodeId, request }, i) => {
    const whole = { ...request, quiet: "freeze", parent: parents[i] ?? "", moment } as const;
    const send = (options: NodeCallOptions) =>
      callNode(work.options, nodeId, BACKUP_CALLS["backup-save"], whole, options);
    return { nodeId, send };
  });
  const At = timeText(clock.now());
  const saved = await atOneMoment(work, moment, calls, signal);
  if (codeOf(stateOf(store, name)) !== codeOf(state)) {
    throw new FleetError("unavailable", `${name} was changed while its data was read`);
  }
  const known = [...namesOf(job.Parts), ...job.LeftOut ?? []];
  const added = stackHoldings(store, name).find((holding) => !known.includes(holding.name));
  if (added) {
    throw new FleetError(
      "conflict",
      `${name} has got ${dataTitle(added.name)} meanwhile: try again`,
    );
  }
  const snapshotOn = (id: string) =>
    saved[shares.findIndex(({ nodeId }) => nodeId === id)]!.snapshot;
  return {
    parts: job.Parts.map((part) => ({ ...part, Snapshot: snapshotOn(part.NodeID).slice(0, 8) })),
    state,
    At,
    Bytes: saved.reduce((sum, { bytes }) => sum + bytes, 0),
    Added: saved.reduce((sum, { added }) => sum + added, 0),
    PauseMs: Math.max(...saved.map(({ pauseMs }) => pauseMs)),
  };
}

/** Makes the snapshots a backup, and returns its id. */
async function writeRecord(
  { work, requests, name, job, signal }: StackRun,
  { nodeId, request: { access, node = "" } }: Share,
  { parts, state }: Outcome,
): Promise<string> {
  const record: StackRecord = {
    ...{ Stack: name, State: state, LeftOut: job.LeftOut ?? [] },
    Parts: parts.map(({ NodeID, ...part }) => (
      { ...part, Node: nameOfNode(work.options.store, NodeID) }
    )),
  };
  const { store, seal } = work.options;
  const password = sealingPassword(clusterOf(store)?.BackupRepository);
  const whole = await seal!.seal(JSON.stringify(record), password);
  if (whole.length > MAX_RECORD_CHARS) {
    throw new FleetError(
      "invalid",
      `the secrets and configs of ${name} are too large for a backup`,
    );
  }
  const last = {
    parts: [...new Set(parts.map(({ Snapshot }) => Snapshot))],
    ...(state.Version && { version: state.Version.Number }),
  };
  return await requests.patiently(signal, async () => {
    let answer = "";
    for (let offset = 0; offset < whole.length; offset += PIECE_CHARS) {
      const end = offset + PIECE_CHARS;
      const piece = {
        offset,
        text: whole.slice(offset, end),
        ...(end >= whole.length && { last }),
      };
      const request = { access, node, stack: name, piece };
      answer = await callNode(work.options, nodeId, BACKUP_CALLS["backup-record"], request, {
        signal,
      });
    }
    return answer.slice(0, 8);
  });
}
