/**
 * The leader's steps of a restore, for volumes and for stacks. It can fail or be cancelled until
 * the job stores `Replacing`. Afterwards it ends only when all data is in place, or when all nodes
 * confirm that they have changed nothing.
 */
import { sleep } from "@/src/base/clock.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { type RestoredPart, type RestoreJob, restoreShares } from "../core/restore_shares.ts";
import {
  FinalSteps,
  isUntouchedOnNodes,
} from "@/src/features/volumes/replace/calls/final_steps.ts";
import { onAllNodes, whenStackStopped } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { keptNote, unrestoredNames } from "@/src/features/volumes/replace/model/old_data_words.ts";
import type { NodeShare, PartResult } from "@/src/features/volumes/replace/model/replacement.ts";
import { dropStaged, replaceOnNodes } from "@/src/features/volumes/replace/calls/replace_steps.ts";
import { unrestoredField } from "../../records/model/unrestored.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { refuseOtherNames } from "@/src/features/volumes/inventory/leader/other_names.ts";
import type { StackJob } from "../../records/model/data_job.ts";

/** How often a restore that is stuck halfway is tried again. It is tried until it ends. */
const STUCK_RETRY_MS = 15_000;

/** The job's progress in the store. `Bytes` is absent until the nodes have fetched the data. */
type StoredJob =
  & RestoreJob
  & Pick<StackJob, "ID" | "Phase" | "Bytes" | "Replacing" | "Problem" | "Unrestored">;

/** What differs between the restores of volumes and of stacks. */
export interface Restoring {
  readonly id: string;
  /** Each volume or folder with its node. */
  readonly parts: readonly RestoredPart[];
  /** The job as the store has it now. It can be a later job, with another id. */
  readJob(): StoredJob | undefined;
  storeProgress(
    change: Pick<StoredJob, "Bytes" | "Replacing" | "Problem"> & { Phase?: "stop" },
  ): Promise<unknown>;
  /** Runs at the start of each attempt. It throws early if the restore could not be completed. */
  prepare?(): Promise<unknown>;
  /**
   * Whether a job with `Replacing` may fail after an error, instead of trying again. Without this
   * hook, it never may. `isUntouched` says that no data has changed.
   */
  mayFail?(isUntouched: boolean): boolean;
  /** Starts the tasks again, and ends the job. */
  finish(result: Pick<JobResult, "Bytes" | "Note" | "Unrestored">): Promise<unknown>;
}

/**
 * Runs a restore, or continues one that another leader has begun.
 * @throws FleetError if the restore has failed. A restore that may have replaced only some of the
 * data does not fail, unless `mayFail` allows it.
 */
export async function restoreParts(run: JobRun, restoring: Restoring): Promise<void> {
  await new Restore(run, restoring).untilEnded();
}

/** One restore on one leader. */
class Restore {
  readonly #run: JobRun;
  readonly #restoring: Restoring;
  readonly #finalSteps = new FinalSteps();
  /** A "share" is one node with the request for its data. These are from the last attempt. */
  #shares: readonly NodeShare[] = [];
  /** False once any leader may have changed some data. */
  #isUntouched: boolean;

  constructor(run: JobRun, restoring: Restoring) {
    this.#run = run;
    this.#restoring = restoring;
    this.#isUntouched = !this.#job().Replacing;
  }

  async untilEnded(): Promise<void> {
    const run = this.#run;
    try {
      while (true) {
        try {
          return await this.#attempt();
        } catch (error) {
          await this.#failOrNoteProblem(error);
        }
        await sleep(run.clock, STUCK_RETRY_MS, run.signal);
      }
    } finally {
      // `leading` is aborted when this manager stops being the leader. The fetched data then stays
      // for the next leader. Otherwise it is deleted, even if a cancellation has aborted `signal`.
      if (!run.leading.aborted) {
        dropStaged({ ...run, signal: run.leading, watch: undefined }, this.#shares);
      }
    }
  }

  async #attempt(): Promise<void> {
    await this.#clearReplacingIfUntouched();
    await this.#restoring.prepare?.();
    // Each attempt builds the requests anew, because a person can mend the repository's address.
    const { store, stack } = this.#run;
    this.#shares = restoreShares(store, this.#restoring.parts, this.#job(), stack);
    const hasFetched = this.#job().Bytes !== undefined;
    if (!hasFetched) await this.#fetchAndStopTasks();
    // A stack's job can be in the later phase `start`, in which the data is in place already.
    const results = this.#job().Phase === "stop" ? await this.#replaceData() : [];
    const { Bytes = 0, Unrestored: leftByPlan = [] } = this.#job();
    const unrestored = unrestoredField([...leftByPlan, ...unrestoredNames(results)]);
    // `keptNote` adds a note if some data was not restored, or some old files were not kept.
    await this.#restoring.finish({ Bytes, ...keptNote(results), ...unrestored });
  }

  /** The nodes fetch the data while the tasks run. Storing the phase `stop` then ends the tasks. */
  async #fetchAndStopTasks(): Promise<void> {
    const run = this.#run;
    // The restore is refused if a running task writes to the same files under another name.
    await onAllNodes(run, this.#shares, ({ nodeId, request }, { signal, stack }) => {
      const names = request.parts.map(({ name }) => name);
      const spared = (request.ofOtherApps ?? []).filter(({ isLost }) => !isLost)
        .map(({ name, inner }) => name + inner);
      return refuseOtherNames(run.work, { nodeId, names, spared, ...(stack && { stack }) }, signal);
    });
    // The step `stage` fetches the data, and does not put it in place yet.
    const staged = await replaceOnNodes(run, "stage", this.#shares);
    const Bytes = staged.reduce((sum, { bytes }) => sum + bytes, 0);
    await this.#restoring.storeProgress({ Phase: "stop", Bytes });
  }

  /**
   * The nodes fetch the rest and swap the files. Repeats if a node has lost what it had fetched.
   */
  async #replaceData(): Promise<readonly PartResult[]> {
    const run = this.#run;
    while (true) {
      // Services without data of their own write to the others, so their tasks must end too.
      if (run.stack !== undefined) await whenStackStopped(run);
      if (!this.#job().Replacing) {
        // `complete` fetches the rest. The job can still be cancelled during this step.
        await this.#finalSteps.complete(run, this.#shares);
        await this.#restoring.storeProgress({ Replacing: true });
      }
      // A cancellation may have been stored just before `Replacing`.
      this.#throwIfEnded();
      const onDataChanged = (): void => {
        this.#isUntouched = false;
      };
      const results = await this.#finalSteps.replace(run, this.#shares, onDataChanged);
      if (results) return results;
      // A node may have lost the fetched data, and no node has changed anything yet.
      await this.#restoring.storeProgress({ Replacing: false });
    }
  }

  /** Throws the error if the job may fail. Otherwise stores why the job is stuck. */
  async #failOrNoteProblem(error: unknown): Promise<void> {
    // If this fails, the next attempt asks the nodes again.
    await this.#clearReplacingIfUntouched().catch(() => {});
    const mayFail = !this.#job().Replacing || this.#restoring.mayFail?.(this.#isUntouched);
    if (mayFail) throw error;
    const Problem = messageOf(error);
    if (Problem === this.#job().Problem) return;
    // A failed write must not end the job. The next attempt stores the problem again.
    await this.#restoring.storeProgress({ Problem }).catch(() => {});
  }

  /** Clears `Replacing` if all nodes confirm that they changed nothing. The job can then fail. */
  async #clearReplacingIfUntouched(): Promise<void> {
    const { Replacing, Phase, StartedAt } = this.#job();
    if (!Replacing || Phase !== "stop") return;
    if (await isUntouchedOnNodes(this.#run, this.#restoring.parts, StartedAt)) {
      await this.#restoring.storeProgress({ Replacing: false });
    }
  }

  /** Reads the job only for the error that {@link #job} throws once the job has ended. */
  #throwIfEnded(): void {
    this.#job();
  }

  /** @throws FleetError canceled if the job has ended */
  #job(): StoredJob {
    this.#run.signal.throwIfAborted();
    const job = this.#restoring.readJob();
    if (job?.ID === this.#restoring.id) return job;
    throw new FleetError("canceled", "the restore has ended");
  }
}
