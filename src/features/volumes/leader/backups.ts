import { sleep, untilBeat } from "../../../base/clock.ts";
import { factsOf, FleetError, messageOf } from "../../../base/errors.ts";
import { callNode } from "../../../model/call_node.ts";
import type { ArgsOf, CallProgress } from "../../../model/node_call.ts";
import {
  dueBackups,
  hasToStop,
  isBackupDue,
  isCountedApart,
  keepRulesOf,
  nodeWithoutSets,
  serviceLabels,
} from "../core/backups.ts";
import { companions } from "../../../core/data/companions.ts";
import { lackedByVolumes } from "../core/cover.ts";
import { lineagesOf } from "../core/lineage.ts";
import { gapsOf } from "./backup_gaps.ts";
import { slotsOn } from "../core/holdings.ts";
import { dueStacks } from "../core/stack_schedules.ts";
import { hasDataLevel } from "../../../core/data/looks.ts";
import { nameOfNode } from "../../../core/data/reasons.ts";
import { timeMs, timeText } from "../../../model/meta.ts";
import { nodeName } from "../../../model/node.ts";
import { isFolder } from "../../../model/task_data.ts";
import { clusterOf } from "../../../model/view.ts";
import type { View } from "../../../model/view.ts";
import type { Volume } from "../../../model/volume.ts";
import type { BackupSubject, Saved } from "../model/backup_calls.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import { accessOf } from "../model/backup_repository.ts";
import type { BackupRepository, JobKind, VolumeJob } from "../../../model/volume_backup.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import {
  BackupRequests,
  hostsOf,
  MAX_NAMED_SLOTS,
  MAX_STOPPED_MS,
  RETRY_MS,
} from "./backup_requests.ts";
import { refuseOtherNames } from "./other_names.ts";
import { restore } from "./restores.ts";
import { backUpStack } from "./stack_backups.ts";
import { restoreStack } from "./stack_restores.ts";
import { noteFailure } from "./work.ts";
import type { VolumeWork } from "./work.ts";
import { untilOneOffsEnd } from "./one_offs.ts";
import { reservationOf } from "../../../core/data/reservation.ts";
import { JOB_KINDS } from "../../../model/volume_backup.ts";

const LOOK_EVERY_MS = 10_000;
/**
 * Maximum number of concurrent jobs of each kind. Only one backup runs at a time, because each
 * backup ends with the removal of old snapshots, which needs exclusive use of the repository.
 */
const MAX_AT_ONCE: Readonly<Record<JobKind, number>> = { backup: 1, restore: 4, check: 1 };
const PROGRESS_MS = 2_000;
/** How often unreferenced data is pruned from the repository. */
const PRUNE_EVERY_MS = 7 * 24 * 60 * 60_000;

/** Says if the volume is backed up without the other data of its tasks, because a node is old. */
function oneByOneNotes(view: View, name: string, { NodeID, Names }: VolumeJob): string[] {
  const old = nodeWithoutSets(view, NodeID);
  const others = companions(view, name, NodeID).filter((other) => other !== name);
  if (!old || Names || others.length === 0) return [];
  const left = hasDataLevel(view.get("node", NodeID)) ? [] : others.filter(isFolder);
  return [
    `${name} is not backed up at one moment with ${others.join(", ")}${
      left.length > 0 ? ", and folders are left out" : ""
    }: upgrade ${nodeName(old)} (fleet upgrade --all)`,
  ];
}

/** The backup, restore or check that has reserved the volume. */
function queuedJob(volume: Volume | undefined) {
  const job = reservationOf(volume);
  const Kind = JOB_KINDS.find((kind) => kind === job?.Kind);
  return job && Kind && { ...job, Kind };
}

interface Running {
  readonly kind: JobKind;
  readonly control: AbortController;
}

/**
 * Runs the backup, restore and check jobs that are recorded in the store. Also starts scheduled
 * backups when they are due.
 */
export class VolumeBackups {
  readonly #work: VolumeWork;
  readonly #running = new Map<string, Running>();
  #leading: AbortSignal = AbortSignal.abort();
  /**
   * Set while old snapshots are being removed. Starting a restore or a check aborts the removal,
   * because those jobs need the repository.
   */
  #tidying: AbortController | undefined;

  readonly #saveState: () => Promise<void> | undefined;

  /** A backup ends after `saveState`, because a recovery needs the services that use the data. */
  constructor(work: VolumeWork, saveState: () => Promise<void> | undefined = () => undefined) {
    this.#saveState = saveState;
    this.#work = work;
  }

  /** The job's way to the nodes. */
  #linkOf(job: Pick<VolumeJob, "ID" | "Kind">): { work: VolumeWork; requests: BackupRequests } {
    const work = this.#work.of(job);
    return { work, requests: new BackupRequests(work, () => this.#running.size === 1) };
  }

  start(signal: AbortSignal): void {
    this.#leading = signal;
    const { store, clock } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      const isOurs = changes.some((change) =>
        change.table === "volume" &&
        (queuedJob(change.object) ?? queuedJob(change.previous)) !== undefined
      );
      if (isOurs) this.#next(signal);
    }, ["volume"]);
    let cancel = () => {};
    const regularly = () => {
      this.#startDue().catch((error: unknown) =>
        noteFailure(this.#work.options, "a scheduled backup did not begin", error)
      );
      cancel = clock.after(untilBeat(clock, LOOK_EVERY_MS), regularly);
    };
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancel();
      for (const { control } of this.#running.values()) control.abort();
    }, { once: true });
    this.#next(signal);
    cancel = clock.after(LOOK_EVERY_MS, regularly);
  }

  async #startDue(): Promise<void> {
    const { store, clock, perform, logger } = this.#work.options;
    for (const name of dueBackups(store, clock.now())) {
      // The backup of a companion may have taken this volume along.
      const volume = store.get("volume", name);
      if (!volume || !isBackupDue(store, volume, clock.now())) continue;
      // One refusal must not hold up the other volumes.
      await perform("volume.start-job", { name, kind: "backup", scheduled: true })
        .catch((error) => logger.faults?.note("backup-unstarted", `${name}: ${messageOf(error)}`));
    }
    for (const name of dueStacks(store, clock.now())) {
      await perform("stack.backup", { name, scheduled: true })
        .catch((error) => logger.faults?.note("backup-unstarted", `${name}: ${messageOf(error)}`));
    }
  }

  /** Aborts cancelled jobs, and starts waiting jobs, oldest first. */
  #next(signal: AbortSignal): void {
    if (signal.aborted) return;
    const volumes = [...this.#work.options.store.all("volume")].flatMap((volume) => {
      const job = queuedJob(volume);
      return job ? [{ volume, job, order: `${job.StartedAt} ${job.ID} ${volume.ID}` }] : [];
    }).sort((a, b) => a.order < b.order ? -1 : 1);
    const ids = new Set(volumes.map(({ job }) => job.ID));
    for (const [id, { control }] of this.#running) if (!ids.has(id)) control.abort();
    for (const { volume: { ID: name, Job }, job: { ID: id, Kind: kind, Stack } } of volumes) {
      const same = [...this.#running.values()].filter((other) => other.kind === kind);
      if (this.#running.has(id) || same.length >= MAX_AT_ONCE[kind]) continue;
      const control = new AbortController();
      this.#running.set(id, { kind, control });
      this.#tidying?.abort();
      const done = Stack === undefined
        ? this.#do(name, Job!, control.signal)
        : this.#doStack(Stack, id, control.signal);
      done.catch(async (error: unknown) => {
        noteFailure(this.#work.options, "the end of a backup was not stored", error);
        // The job is still in the store, so it will run again. Pause before it does. Otherwise,
        // while the managers refuse writes, the job would fail and restart in a tight loop that
        // starves the rest of this process.
        await sleep(this.#work.options.clock, RETRY_MS, signal).catch(() => {});
      }).finally(() => {
        this.#running.delete(id);
        this.#next(signal);
      });
    }
  }

  async #do(name: string, job: VolumeJob, signal: AbortSignal): Promise<void> {
    const { perform, store, logger } = this.#work.options;
    const { ID: id, Kind: kind } = job;
    try {
      if (job.Phase === "wait") {
        if (!await perform("volume.job-progress", { name, id, job: { Phase: "run" } })) return;
      }
      if (kind === "restore") {
        return await restore({ ...this.#linkOf(job), name, job, signal });
      }
      const repository = clusterOf(store)?.BackupRepository;
      if (!repository) throw new FleetError("conflict", "the cluster has no backup repository");
      if (kind === "backup") await this.#backUp(name, job, repository, signal);
      else await this.#check(name, job, accessOf(repository, clusterOf(store)?.ID), signal);
    } catch (error) {
      if (signal.aborted) return;
      const Problem = messageOf(error);
      logger.log("warn", `a ${kind} of a volume failed`, { volume: name, error: Problem });
      const reason = factsOf(error)?.isUnread ? "unread" : undefined;
      await perform("volume.job-ended", { name, id, result: { Problem }, reason });
    }
  }

  async #doStack(name: string, id: string, signal: AbortSignal): Promise<void> {
    const { perform, store, logger } = this.#work.options;
    try {
      if (store.get("backup", name)?.Job?.Phase === "wait") {
        if (!await perform("stack.job-progress", { name, id, job: { Phase: "run" } })) return;
      }
      const job = store.get("backup", name)?.Job;
      if (job?.ID !== id) throw new FleetError("canceled", "the job has ended");
      const run = { ...this.#linkOf(job), name, job, signal };
      if (job.Kind === "restore") return await restoreStack(run);
      await backUpStack(run, {
        leading: this.#leading,
        tidy: (nodeId, request) => this.#tidy(run.requests, nodeId, request, signal),
      });
    } catch (error) {
      if (signal.aborted) return;
      // Only a write can have failed. The job runs again, because its end would release the data.
      if (store.get("backup", name)?.Job?.Replacing) throw error;
      const Problem = messageOf(error);
      logger.log("warn", "a backup or restore of a stack failed", { stack: name, error: Problem });
      await perform("stack.job-ended", { name, id, result: { Problem } });
    }
  }

  async #backUp(name: string, job: VolumeJob, repository: BackupRepository, signal: AbortSignal) {
    const { perform, store, clock } = this.#work.options;
    const { ID: id, NodeID: nodeId } = job;
    const { work, requests } = this.#linkOf(job);
    const names = job.Names ?? [name];
    const volumes = () => names.flatMap((each) => store.get("volume", each) ?? []);
    const isStopped = job.Phase === "stop";
    const stops = isStopped || hasToStop(store, names, nodeId);
    if (stops && !isStopped) await refuseOtherNames(work, { nodeId, names }, signal);
    const request: BackupSubject = {
      access: accessOf(repository, clusterOf(store)?.ID),
      name,
      others: names.filter((other) => other !== name),
      slots: Object.fromEntries(
        names.map((each) => [each, slotsOn(store, each, nodeId).slice(0, MAX_NAMED_SLOTS)]),
      ),
      node: nameOfNode(store, nodeId),
      services: serviceLabels(store, names, nodeId),
      isByHand: job.ByHand,
      lineages: lineagesOf(store, names, nodeId),
      execLabel: volumes().find(({ BackupPlan }) => BackupPlan?.ExecLabel)?.BackupPlan?.ExecLabel,
    };

    const notes = oneByOneNotes(store, name, job);
    let saved: Saved | undefined;
    let At: string;
    // Run the containers' `after` commands, because a `before` command may have paused an
    // application. If this manager no longer leads, the new leader repeats the backup and runs
    // these commands.
    const afterwards = async (): Promise<string[]> => {
      if (this.#leading.aborted) return [];
      const after = { ...request, isSaved: saved !== undefined };
      return await requests.ask(nodeId, BACKUP_CALLS["backup-after"], after, {
        signal: this.#leading,
      })
        .then(() => [], (error: unknown) => [messageOf(error)]);
    };
    try {
      const parent = isStopped ? "" : await requests.ask(nodeId, BACKUP_CALLS["backup-read"], {
        ...request,
        ...(stops && { quiet: "unused" }),
      }, { signal });
      At = timeText(clock.now());
      if (stops) {
        const data = names.map((Name) => ({ Name, NodeID: nodeId }));
        if (!isStopped) await untilOneOffsEnd(this.#work.options, data, signal);
        const tasks = requests.runningWith(names, nodeId);
        if (!isStopped) await perform("volume.job-progress", { name, id, job: { Phase: "stop" } });
        const beganMs = this.#work.pauseBeganMs(name);
        saved = await requests.whenUnused(
          job,
          name,
          () => this.#saveStopped(work, { ...request, quiet: "unused", parent }, nodeId, signal),
          signal,
        );
        // Stopped tasks have written nothing since the snapshot.
        At = timeText(clock.now());
        saved = { ...saved, pauseMs: Math.max(0, clock.now() - beganMs) };
        await perform("volume.job-progress", { name, id, job: { Phase: "run" } });
        await requests.whenBack(names, nodeId, tasks, signal);
      } else {saved = await requests.ask(nodeId, BACKUP_CALLS["backup-save"], {
          ...request,
          quiet: "freeze",
          parent,
        }, { signal });}
    } catch (error) {
      const reasons = new Set([messageOf(error), ...await afterwards()]);
      throw new FleetError("unavailable", [...reasons].join("; afterwards, "));
    }
    notes.push(...await afterwards());
    const ownHistory = volumes().some((volume) => isCountedApart(store, volume));
    const waitsForSchedule = job.ByHand && volumes().some(({ BackupPlan }) => BackupPlan?.Schedule);
    const wish = {
      ...request,
      keep: waitsForSchedule ? {} : keepRulesOf(store, names),
      ownHistory,
    };
    const stays = await this.#tidy(requests, nodeId, wish, signal);
    const reason = stays !== undefined && notes.length === 0 ? "snapshots-stay" : undefined;
    if (stays !== undefined) notes.push(stays);
    signal.throwIfAborted();
    const { snapshot, bytes, added, pauseMs } = saved;
    const uncovered = lackedByVolumes(store, names, nodeId);
    const result = {
      ...await gapsOf(work, { id: snapshot, nodeId, request, uncovered }, signal),
      At,
      Snapshot: snapshot.slice(0, 8),
      Bytes: bytes,
      Added: added,
      PauseMs: pauseMs,
      ...(notes.length > 0 ? { Note: notes.join("; ") } : {}),
    };
    await perform("volume.job-ended", { name, id, result, reason });
  }

  /**
   * Backs up the data of a stopped service. Makes a single attempt with a timeout, to keep the
   * service's downtime short.
   */
  async #saveStopped(
    work: VolumeWork,
    request: ArgsOf<typeof BACKUP_CALLS["backup-save"]>,
    nodeId: string,
    signal: AbortSignal,
  ): Promise<Saved> {
    const limit = AbortSignal.timeout(MAX_STOPPED_MS);
    try {
      const either = AbortSignal.any([signal, limit]);
      return await callNode(work.options, nodeId, BACKUP_CALLS["backup-save"], request, {
        signal: either,
      });
    } catch (error) {
      signal.throwIfAborted();
      if (!limit.aborted) throw error;
      throw new FleetError(
        "unavailable",
        `the repository took longer than ${
          MAX_STOPPED_MS / 60_000
        } minutes, so the tasks start again`,
      );
    }
  }

  /** Saves the state, and removes old snapshots if no other job runs. Returns why they stay. */
  async #tidy(
    requests: BackupRequests,
    nodeId: string,
    request: ArgsOf<typeof BACKUP_CALLS["backup-tidy"]>,
    job: AbortSignal,
  ): Promise<string | undefined> {
    const { store, clock, perform } = this.#work.options;
    await this.#saveState();
    const repository = clusterOf(store)?.BackupRepository;
    if (this.#running.size !== 1 || !repository) return undefined;
    const tidying = this.#tidying = new AbortController();
    const signal = AbortSignal.any([job, tidying.signal]);
    const prune =
      clock.now() - timeMs(repository.PrunedAt ?? repository.CreatedAt) > PRUNE_EVERY_MS;
    const hosts = hostsOf(store);
    try {
      await requests.ask(nodeId, BACKUP_CALLS["backup-tidy"], { ...request, prune, hosts }, {
        signal,
      });
      if (prune) await perform("repository.pruned", {});
    } catch (error) {
      if (!tidying.signal.aborted) return `old snapshots stay: ${messageOf(error)}`;
    }
  }

  async #check(
    name: string,
    { ID: id, NodeID: nodeId, Snapshot: snapshot = "" }: VolumeJob,
    access: RepositoryAccess,
    signal: AbortSignal,
  ): Promise<void> {
    const { perform, clock } = this.#work.options;
    let reportedMs = clock.monotonic();
    const onProgress = ({ Bytes = 0 }: CallProgress) => {
      if (clock.monotonic() - reportedMs < PROGRESS_MS) return;
      reportedMs = clock.monotonic();
      perform("volume.job-progress", { name, id, job: { Bytes } }).catch(() => {});
    };
    const { requests } = this.#linkOf({ ID: id, Kind: "check" });
    const request = { access, name, snapshot };
    const Bytes = await requests.ask(nodeId, BACKUP_CALLS["backup-check"], request, {
      signal,
      onProgress,
    });
    await perform("volume.job-ended", { name, id, result: { Bytes } });
  }
}
