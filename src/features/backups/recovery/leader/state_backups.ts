/**
 * The leader's loop that saves the cluster's state in the backup repository: within minutes of an
 * important change, and within an hour of any other. After a save, it removes old states and the
 * keys of old passwords.
 */
import { messageOf } from "@/src/base/errors.ts";
import { Semaphore } from "@/src/base/semaphore.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "@/src/model/calls/node_call.ts";
import { type Applied, clusterOf } from "@/src/model/view.ts";
import type { BackupRepository } from "@/src/model/data/volume_backup.ts";
import { isBetweenServices, urgencyOf } from "../core/state_changes.ts";
import { STATE_CALLS } from "../../repository/model/backup_calls.ts";
import { followDisk } from "../../repository/follow_disk.leader.ts";
import { noteFailure, type VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { SharedWatch } from "./shared_watch.ts";
import type { CallWatch } from "@/src/model/calls/call_node.ts";
import { currentCheck } from "../../records/model/repository_check.ts";
import { RepositoryCalls } from "./repository_calls.ts";
import {
  changesRepository,
  endsJob,
  endsStackRestore,
  hasJob,
  hasRepositoryJob,
} from "./repository_events.ts";
import { saveStateAndImages, type StateSource } from "./save_state.ts";

/** The time from a change to its backup. A deployment's changes go into one backup. */
const DELAY_MS = { soon: 10_000, later: 60 * 60_000 };
/** The least time between two saves of the state, apart from those that end a volume's backup. */
const GAP_MS = 5 * 60_000;
const RETRY_MS = 60_000;
/** To "tidy" is to remove old snapshots, and to "prune" is to delete the data that they used. */
const TIDY_EVERY_MS = 60 * 60_000;
const PRUNE_EVERY_MS = 7 * 24 * 60 * 60_000;
/** Keeps the cluster's state, and the images that only the cluster has, in the repository. */
export class StateBackups {
  readonly #work: VolumeWork;
  readonly #leaderId: string;
  readonly #source: StateSource;
  readonly #oneAtATime = new Semaphore(1);
  /** Shows the progress of a save to the jobs that wait for it. */
  readonly #shared = new SharedWatch();
  /** Finds a node that reaches the repository. */
  readonly #nodes: RepositoryCalls;
  /** Is aborted while this manager is not the leader. */
  #signal: AbortSignal = AbortSignal.abort();
  /** Whether the repository may lack a change that matters. A new leader assumes that it does. */
  #isBehind = true;
  /** When the next save is planned, or Infinity. This and the next two use the monotonic clock. */
  #dueMs = Infinity;
  /** No save is planned before this time. */
  #earliestMs = -Infinity;
  /** When old states are removed next. */
  #tidyAtMs = 0;
  #cancelTimer: () => void = () => {};
  /** Ends the removal of old states when a job begins, because the removal locks the repository. */
  #tidying: AbortController | undefined;

  constructor(work: VolumeWork, leaderId: string, source: StateSource) {
    this.#work = work;
    this.#leaderId = leaderId;
    this.#source = source;
    this.#nodes = new RepositoryCalls(work, leaderId, this.#shared.watch);
  }

  start(signal: AbortSignal): void {
    const { store, clock, logger } = this.#work.options;
    this.#signal = signal;
    this.#tidyAtMs = clock.monotonic() + TIDY_EVERY_MS;
    const unsubscribe = store.onApply((changes) => {
      if (!this.#repository()) return logger.faults?.end("state-unsaved");
      for (const change of changes) this.#onChange(change);
    });
    signal.addEventListener("abort", () => {
      unsubscribe();
      this.#cancelTimer();
      logger.faults?.end("state-unsaved");
    }, { once: true });
    if (this.#repository()) this.#planSave(DELAY_MS.soon);
  }

  /**
   * Saves now if a change that matters is not saved yet. A failure is listed as a problem.
   * @param job gets the progress of the save, so that the job that waits for it does not seem stuck
   */
  saveChanges(job?: CallWatch): Promise<void> {
    const save = () =>
      this.#oneAtATime.run(async () => {
        if (this.#isBehind) await this.#trySave();
      });
    return job ? this.#shared.during(job, save) : save();
  }

  #repository(): BackupRepository | undefined {
    return clusterOf(this.#work.options.store)?.BackupRepository;
  }

  #onChange(change: Applied): void {
    if (hasJob(change)) this.#tidying?.abort();
    if (change.table === "node" && change.op === "remove") this.#nodes.forget(change.object.ID);
    // A new repository or password must get a state at once.
    if (changesRepository(change)) this.#waiveGap();
    // The last saved state may be from the middle of this restore, so it is replaced at once.
    if (endsStackRestore(change)) {
      this.#isBehind = true;
      this.#waiveGap();
    }
    // The keys of an old password can go after a save, once no job uses them.
    if (endsJob(change) && this.#repository()?.OldKeys?.length) {
      this.#waiveGap();
      this.#planSave(DELAY_MS.soon);
    }
    const urgency = urgencyOf(change);
    if (urgency === "never") return;
    if (urgency === "soon") this.#isBehind = true;
    this.#planSave(this.#isBehind ? DELAY_MS.soon : DELAY_MS.later);
  }

  /** Lets the next save begin without the usual gap after the last one. */
  #waiveGap(): void {
    this.#earliestMs = -Infinity;
  }

  /** Plans a save after `delayMs`, or when the gap has passed. An earlier planned save stays. */
  #planSave(delayMs: number): void {
    const { clock } = this.#work.options;
    const dueMs = Math.max(clock.monotonic() + delayMs, this.#earliestMs);
    if (dueMs >= this.#dueMs || this.#signal.aborted) return;
    this.#dueMs = dueMs;
    this.#cancelTimer();
    this.#cancelTimer = clock.after(dueMs - clock.monotonic(), () => {
      void this.#oneAtATime.run(() => this.#runPlannedSave(dueMs));
    });
  }

  #cancelPlannedSave(): void {
    this.#cancelTimer();
    this.#dueMs = Infinity;
  }

  async #runPlannedSave(dueMs: number): Promise<void> {
    // The backup of a volume may have saved the state meanwhile.
    if (this.#dueMs !== dueMs) return;
    if (!isBetweenServices(this.#work.options.store)) return await this.#trySave();
    // A restore has stopped or removed a stack's services, so the save is put off.
    this.#dueMs = Infinity;
    this.#planSave(DELAY_MS.soon);
  }

  /** Saves the state, and then removes old keys and old states. A failure plans a retry. */
  async #trySave(): Promise<void> {
    const { store, clock, logger } = this.#work.options;
    const beganMs = clock.monotonic();
    this.#cancelPlannedSave();
    if (!this.#repository() || this.#signal.aborted) return;
    let savedTo: BackupRepository | undefined;
    try {
      // A person may have swapped the repository's disk. This switches to the present one.
      await followDisk(this.#work, this.#leaderId, this.#signal);
      await this.#ensureKey();
      savedTo = this.#repository();
      // This save covers all changes up to here, also those of the two steps above.
      this.#cancelPlannedSave();
      this.#isBehind = false;
      this.#earliestMs = beganMs + GAP_MS;
      await saveStateAndImages({
        store,
        leaderId: this.#leaderId,
        source: this.#source,
        askAnyNode: (call, args, options) => this.#askAnyNode(call, args, options),
      });
      logger.faults?.end("state-unsaved");
    } catch (error) {
      if (!this.#signal.aborted) this.#retryLater(error, beganMs);
      return;
    }
    await this.#maybeRemoveKeys(savedTo)
      .catch((error: unknown) => noteFailure(this.#work.options, "old keys stay", error));
    await this.#maybeTidy()
      .catch((error: unknown) => noteFailure(this.#work.options, "old states stay", error));
  }

  #retryLater(error: unknown, beganMs: number): void {
    const { clock, logger } = this.#work.options;
    logger.log("warn", "the cluster's state was not saved", { error: messageOf(error) });
    logger.faults?.note("state-unsaved", error, clock.monotonic() - beganMs);
    this.#isBehind = true;
    this.#earliestMs = clock.monotonic() + RETRY_MS;
    this.#planSave(RETRY_MS);
  }

  /**
   * Gives nodes a key of their own, if the repository has none. Until then they get the
   * person's password, with which they could open the state.
   */
  async #ensureKey(): Promise<void> {
    const { StatePassword, CreatedAt: createdAt } = this.#repository()!;
    // `StatePassword` gets the person's password once the nodes have a key of their own.
    if (StatePassword !== undefined) return;
    const key = await this.#askAnyNode(STATE_CALLS["backup-key"], {});
    await this.#work.options.perform("repository.keyed", { createdAt, key });
  }

  /**
   * Removes the repository's keys of old passwords. A recovery needs one password that opens both
   * the repository and a state, so the old keys go only after a state was saved with the new
   * password. They also stay while a job runs, which may still use them.
   * @param savedTo the repository's settings at the time of the save that has just succeeded
   */
  async #maybeRemoveKeys(savedTo: BackupRepository | undefined): Promise<void> {
    const { store, perform } = this.#work.options;
    const { OldKeys: keys = [], KeyID } = savedTo ?? {};
    // Another `KeyID` means that the password or the repository has changed since that save.
    if (keys.length === 0 || KeyID !== this.#repository()?.KeyID) return;
    // A job or a lock can prevent the removal now, so another attempt is planned first.
    this.#planSave(DELAY_MS.later);
    if (hasRepositoryJob(store)) return;
    await this.#askAnyNode(STATE_CALLS["backup-keys-remove"], { keys });
    await perform("repository.keys-removed", { keys });
  }

  /** Removes old states, at most once an hour, and only from an idle and undamaged repository. */
  async #maybeTidy(): Promise<void> {
    const { store, clock, perform } = this.#work.options;
    const repository = this.#repository();
    if (!repository || clock.monotonic() < this.#tidyAtMs) return;
    if (hasRepositoryJob(store) || currentCheck(store)?.Damage) return;
    this.#tidyAtMs = clock.monotonic() + TIDY_EVERY_MS;
    this.#tidying = new AbortController();
    const { signal } = this.#tidying;
    const sincePruneMs = clock.now() - timeMs(repository.PrunedAt ?? repository.CreatedAt);
    const prune = sincePruneMs > PRUNE_EVERY_MS;
    await this.#askAnyNode(STATE_CALLS["backup-state-tidy"], { prune }, { signal });
    if (prune) await perform("repository.pruned", {});
  }

  #askAnyNode<C extends NodeCall>(
    call: C,
    args: Omit<ArgsOf<C>, "access">,
    options: { among?: readonly string[]; signal?: AbortSignal } = {},
  ): Promise<AnswerOf<C>> {
    const signal = AbortSignal.any([this.#signal, options.signal ?? this.#signal]);
    return this.#nodes.askAny(call, args, { among: options.among, signal });
  }
}
