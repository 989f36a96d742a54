import { sleep, untilBeat } from "../../base/clock.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { isTemporary, retry } from "../../base/retry.ts";
import {
  dueBackups,
  hasToStop,
  isCountedApart,
  nodesForBackups,
  serviceLabels,
} from "../../core/volumes/backups.ts";
import { tasksWith } from "../../core/volumes/listing.ts";
import { decodeFromNode } from "../../model/from_agent.ts";
import { obj, str, uint } from "../../model/json.ts";
import type { Infer } from "../../model/json.ts";
import { timeMs } from "../../model/meta.ts";
import { clusterOf } from "../../model/view.ts";
import type { View } from "../../model/view.ts";
import { dataNames } from "../../model/task_data.ts";
import type { Volume } from "../../model/volume.ts";
import { accessOf, LOCKED_WORDS } from "../../model/volume_backup.ts";
import type {
  BackupRepository,
  JobKind,
  KeepRules,
  RepositoryAccess,
  VolumeJob,
} from "../../model/volume_backup.ts";
import { noteFailure } from "./work.ts";
import type { VolumeWork } from "./work.ts";

const LOOK_EVERY_MS = 10_000;
/**
 * Maximum number of concurrent jobs of each kind. Only one backup runs at a time, because each
 * backup ends with the removal of old snapshots, which needs exclusive use of the repository.
 */
const MAX_AT_ONCE: Readonly<Record<JobKind, number>> = { backup: 1, restore: 4, check: 1 };
const MAX_ATTEMPTS = 5;
const RETRY_MS = 5_000;
const PROGRESS_MS = 2_000;
/** How long tasks may take to stop, in addition to their service's grace period. */
const STOP_MS = 3 * 60_000;
/** Time limit for saving the data of a stopped service. */
const MAX_STOPPED_MS = 10 * 60_000;
const START_MS = 2 * 60_000;
const STOP_LOOK_MS = 200;
/** How often unreferenced data is pruned from the repository. */
const PRUNE_EVERY_MS = 7 * 24 * 60 * 60_000;

/** The parameters of a backup-related request to a node. */
export interface BackupRequest {
  readonly access: RepositoryAccess;
  readonly name?: string;
  readonly snapshot?: string;
  /**
   * An earlier snapshot that already contains most of the data. Files that have not changed since
   * that snapshot are not read again.
   */
  readonly parent?: string;
  readonly quiet?: "freeze" | "unused";
  /**
   * The backup-related labels of each service, keyed by service name. For example, they specify
   * commands to run in the containers.
   */
  readonly services?: Readonly<Record<string, Readonly<Record<string, string>>>>;
  readonly execLabel?: string | undefined;
  readonly isSaved?: boolean;
  readonly create?: boolean;
  readonly keep?: KeepRules;
  /**
   * If true, the retention rules in `keep` apply only to snapshots of this node's data. Set when
   * other nodes hold different data for the same volume.
   */
  readonly ownHistory?: boolean;
  readonly prune?: boolean;
  readonly hosts?: readonly string[];
}

/** A node's answer to `backup-save`. The leader validates these values before storing them. */
const Saved = obj({ snapshot: str, bytes: uint, added: uint, pauseMs: uint });
type Saved = Infer<typeof Saved>;

/** Extracts the host name from a lock error: `… locked by PID 12 on h1 by root …`. */
const LOCK_HOLDER = new RegExp(`^${LOCKED_WORDS}: .* on (\\S+) by `);

const hostsOf = (view: View): string[] =>
  [...view.all("node")].flatMap(({ Description }) => Description?.Hostname ?? []);

/**
 * Returns the longest stop grace period, in milliseconds, among the tasks that use the volume on
 * this node.
 */
function graceMs(view: View, name: string, nodeId: string): number {
  const periods = [...view.tasksOfNode(nodeId)].filter((task) => dataNames(task).includes(name))
    .map(({ Spec }) => (Spec.ContainerSpec?.StopGracePeriod ?? 0) / NS_PER_MS);
  return Math.max(0, ...periods);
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

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  start(signal: AbortSignal): void {
    this.#leading = signal;
    const { store, clock } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      const isOurs = changes.some((change) =>
        change.table === "volume" && (change.object.Job ?? change.previous?.Job) !== undefined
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
    const { store, clock, perform } = this.#work.options;
    for (const name of dueBackups(store, clock.now())) {
      await perform("volume.start-job", { name, kind: "backup", scheduled: true });
    }
  }

  /** Aborts cancelled jobs, and starts waiting jobs, oldest first. */
  #next(signal: AbortSignal): void {
    if (signal.aborted) return;
    const volumes = [...this.#work.options.store.all("volume")].filter(({ Job }) => Job);
    const ids = new Set(volumes.map(({ Job }) => Job!.ID));
    for (const [id, { control }] of this.#running) if (!ids.has(id)) control.abort();
    const order = ({ Job }: Volume) => `${Job!.StartedAt} ${Job!.ID}`;
    for (const { ID: name, Job } of volumes.sort((a, b) => order(a) < order(b) ? -1 : 1)) {
      const { ID: id, Kind: kind } = Job!;
      const same = [...this.#running.values()].filter((other) => other.kind === kind);
      if (this.#running.has(id) || same.length >= MAX_AT_ONCE[kind]) continue;
      const control = new AbortController();
      this.#running.set(id, { kind, control });
      this.#tidying?.abort();
      this.#do(name, Job!, control.signal).catch(async (error: unknown) => {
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
      const repository = clusterOf(store)?.BackupRepository;
      if (!repository) throw new FleetError("conflict", "the cluster has no backup repository");
      if (job.Phase === "wait") {
        if (!await perform("volume.job-progress", { name, id, job: { Phase: "run" } })) return;
      }
      const access = accessOf(repository, clusterOf(store)?.ID);
      if (kind === "backup") await this.#backUp(name, job, repository, signal);
      else if (kind === "restore") await this.#restore(name, job, access, signal);
      else await this.#check(name, job, access, signal);
    } catch (error) {
      if (signal.aborted) return;
      const Problem = messageOf(error);
      logger.log("warn", `a ${kind} of a volume failed`, { volume: name, error: Problem });
      await perform("volume.job-ended", { name, id, result: { Problem } });
    }
  }

  async #backUp(name: string, job: VolumeJob, repository: BackupRepository, signal: AbortSignal) {
    const { perform, store, clock } = this.#work.options;
    const { ID: id, NodeID: nodeId } = job;
    const plan = store.get("volume", name)?.BackupPlan;
    const isStopped = job.Phase === "stop";
    const stops = isStopped || hasToStop(store, name, nodeId);
    const services = serviceLabels(store, name, nodeId);
    const access = accessOf(repository, clusterOf(store)?.ID);
    const request = { access, name, services, execLabel: plan?.ExecLabel };
    const ask = (what: string, more: Partial<BackupRequest> = {}) =>
      this.#ask(nodeId, what, { ...request, ...more }, signal);
    const save = async (more: Partial<BackupRequest>) =>
      decodeFromNode(Saved, await ask("backup-save", more), "backup-save");
    const notes: string[] = [];
    let saved: Saved | undefined;
    try {
      const parent = isStopped ? "" : decodeFromNode(
        str,
        await ask("backup-read", stops ? { quiet: "unused" } : {}),
        "backup-read",
      );
      if (stops) {
        const slots = tasksWith(store, nodeId, name).length;
        if (!isStopped) await perform("volume.job-progress", { name, id, job: { Phase: "stop" } });
        const beganMs = this.#work.pauseBeganMs(name);
        saved = await this.#whenUnused(
          () => this.#saveStopped({ ...request, quiet: "unused", parent }, nodeId, signal),
          signal,
          graceMs(store, name, nodeId),
        );
        saved = { ...saved, pauseMs: Math.max(0, clock.now() - beganMs) };
        await perform("volume.job-progress", { name, id, job: { Phase: "run" } });
        await this.#whenBack(name, nodeId, slots, signal);
      } else saved = await save({ quiet: "freeze", parent });
    } finally {
      // Run the containers' `after` commands, because a `before` command may have paused an
      // application. If this manager no longer leads, the new leader repeats the backup and runs
      // these commands.
      if (!this.#leading.aborted) {
        const after = { ...request, isSaved: saved !== undefined };
        await this.#ask(nodeId, "backup-after", after, this.#leading)
          .catch((error: unknown) => notes.push(messageOf(error)));
      }
    }
    if (this.#running.size === 1) {
      const tidying = this.#tidying = new AbortController();
      const limit = AbortSignal.any([signal, tidying.signal]);
      const volume = store.get("volume", name);
      const ownHistory = volume !== undefined && isCountedApart(store, volume);
      const wish = { ...request, keep: plan?.Keep ?? {}, ownHistory };
      await this.#tidy(nodeId, wish, repository, limit)
        .catch((error: unknown) => {
          if (!tidying.signal.aborted) notes.push(`old snapshots stay: ${messageOf(error)}`);
        });
    }
    signal.throwIfAborted();
    const { snapshot, bytes, added, pauseMs } = saved;
    const result = {
      Snapshot: snapshot.slice(0, 8),
      Bytes: bytes,
      Added: added,
      PauseMs: pauseMs,
      ...(notes.length > 0 ? { Note: notes.join("; ") } : {}),
    };
    await perform("volume.job-ended", { name, id, result });
  }

  /**
   * Backs up the data of a stopped service. Makes a single attempt with a timeout, to keep the
   * service's downtime short.
   */
  async #saveStopped(request: BackupRequest, nodeId: string, signal: AbortSignal): Promise<Saved> {
    const limit = AbortSignal.timeout(MAX_STOPPED_MS);
    const query = { request: JSON.stringify(request) };
    try {
      const either = AbortSignal.any([signal, limit]);
      const answer = await this.#work.ask<unknown>(nodeId, "backup-save", query, either);
      return decodeFromNode(Saved, answer, "backup-save");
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

  /** Removes old snapshots. Call it only while no other job of the cluster uses the repository. */
  async #tidy(
    nodeId: string,
    request: BackupRequest,
    { PrunedAt, CreatedAt }: BackupRepository,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock, perform } = this.#work.options;
    const prune = clock.now() - timeMs(PrunedAt ?? CreatedAt) > PRUNE_EVERY_MS;
    const hosts = hostsOf(store);
    await this.#ask(nodeId, "backup-tidy", { ...request, prune, hosts }, signal);
    if (prune) await perform("repository.pruned", {});
  }

  async #restore(
    name: string,
    { ID: id, NodeID: nodeId, Phase, Snapshot: snapshot = "" }: VolumeJob,
    access: RepositoryAccess,
    signal: AbortSignal,
  ): Promise<void> {
    const { perform, store, clock } = this.#work.options;
    let Bytes = store.get("volume", name)?.Job?.Bytes ?? 0;
    if (Phase !== "stop") {
      const request = { access, name, snapshot };
      Bytes = decodeFromNode(
        uint,
        await this.#ask(nodeId, "backup-fetch", request, signal),
        "backup-fetch",
      );
      const job = { Phase: "stop", Bytes } as const;
      if (!await perform("volume.job-progress", { name, id, job })) return;
    }
    const beganMs = this.#work.pauseBeganMs(name);
    const query = { name, store: "incoming" };
    await this.#whenUnused(
      () => this.#patiently(signal, () => this.#work.ask(nodeId, "volume-adopt", query, signal)),
      signal,
      graceMs(store, name, nodeId),
    );
    const result = { Bytes, PauseMs: Math.max(0, clock.now() - beganMs) };
    await perform("volume.job-ended", { name, id, result });
  }

  async #check(
    name: string,
    { ID: id, NodeID: nodeId, Snapshot: snapshot = "" }: VolumeJob,
    access: RepositoryAccess,
    signal: AbortSignal,
  ): Promise<void> {
    const { perform, clock } = this.#work.options;
    let reportedMs = clock.monotonic();
    const report = (count: number) => {
      if (clock.monotonic() - reportedMs < PROGRESS_MS) return;
      reportedMs = clock.monotonic();
      if (!Number.isSafeInteger(count)) return;
      perform("volume.job-progress", { name, id, job: { Bytes: count } }).catch(() => {});
    };
    const request = { access, name, snapshot };
    const read = await this.#ask(nodeId, "backup-check", request, signal, report);
    const Bytes = decodeFromNode(uint, read, "backup-check");
    await perform("volume.job-ended", { name, id, result: { Bytes } });
  }

  /**
   * Sends a request to a node. After a temporary failure of the connection or the storage, removes
   * any stale lock left by a killed restic process and retries the request.
   */
  async #ask(
    nodeId: string,
    what: string,
    request: BackupRequest,
    signal: AbortSignal,
    onBytes?: (count: number) => void,
  ): Promise<unknown> {
    const query = { request: JSON.stringify(request) };
    return await this.#patiently(
      signal,
      () => this.#work.ask<unknown>(nodeId, what, query, signal, onBytes),
      async (error) => {
        const [, host] = LOCK_HOLDER.exec(messageOf(error)) ?? [];
        if (host !== undefined) await this.#unlock(nodeId, host, request.access, signal);
      },
    );
  }

  #patiently<T>(
    signal: AbortSignal,
    act: () => Promise<T>,
    beforeRetry?: (error: unknown) => Promise<void>,
  ): Promise<T> {
    const { clock } = this.#work.options;
    return retry(act, {
      clock,
      isWorthRetry: isTemporary,
      limit: { attempts: MAX_ATTEMPTS },
      pauseMs: RETRY_MS,
      signal,
      beforeRetry,
    });
  }

  /**
   * Removes the lock that a killed restic process has left in the repository. The request goes to
   * the machine that ran the process, because only that machine can tell whether the process has
   * exited. If that machine is gone, another node removes the lock once the lock is old enough.
   */
  async #unlock(
    nodeId: string,
    host: string,
    access: RepositoryAccess,
    signal: AbortSignal,
  ): Promise<void> {
    const { store } = this.#work.options;
    const holder = nodesForBackups(store).find(({ Description }) => Description?.Hostname === host);
    const request = { access, hosts: this.#running.size === 1 ? hostsOf(store) : [] };
    const query = { request: JSON.stringify(request) };
    await this.#work.ask(holder?.ID ?? nodeId, "backup-unlock", query, signal)
      .catch((error: unknown) => noteFailure(this.#work.options, "a lock stays", error));
  }

  /**
   * Retries `act` while it fails with `conflict`, which means that a container still uses the data.
   * Gives up after `STOP_MS + moreMs`.
   */
  async #whenUnused<T>(act: () => Promise<T>, signal: AbortSignal, moreMs: number): Promise<T> {
    const { clock } = this.#work.options;
    const giveUpMs = clock.monotonic() + STOP_MS + moreMs;
    for (;;) {
      try {
        return await act();
      } catch (error) {
        if (kindOf(error) !== "conflict" || clock.monotonic() > giveUpMs) throw error;
      }
      await sleep(clock, STOP_LOOK_MS, signal);
    }
  }

  /**
   * Waits for the volume's tasks to start again after a backup, for at most `START_MS`. `tasks` is
   * the number of tasks that used the volume before the backup. A timeout does not fail the backup,
   * because the service itself reports tasks that fail to start.
   */
  async #whenBack(name: string, nodeId: string, tasks: number, signal: AbortSignal): Promise<void> {
    const { clock, store } = this.#work.options;
    const giveUpMs = clock.monotonic() + START_MS;
    while (tasksWith(store, nodeId, name).length < tasks && clock.monotonic() < giveUpMs) {
      await sleep(clock, STOP_LOOK_MS, signal);
    }
  }
}
