/**
 * Runs a restore: the node fetches all data while tasks run, the tasks stop, and the node puts the
 * data in place name by name. From the first name on, the job ends only when all are in place.
 */
import { sleep } from "../../../base/clock.ts";
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { hasDataLevel } from "../../../core/data/looks.ts";
import { callNode } from "../../../model/call_node.ts";
import type { ArgsOf, NodeCall } from "../../../model/node_call.ts";
import { clusterOf } from "../../../model/view.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import { accessOf } from "../model/backup_repository.ts";
import type { VolumeJob } from "../../../model/volume_backup.ts";
import { DATA_CALLS } from "../model/data_calls.ts";
import type { BackupRequests } from "./backup_requests.ts";
import { refuseOtherNames } from "./other_names.ts";
import type { VolumeWork } from "./work.ts";

/** How often a restore that is stuck halfway is tried again. It is tried until it ends. */
export const STUCK_RETRY_MS = 15_000;

export interface Restore {
  readonly work: VolumeWork;
  readonly requests: BackupRequests;
  /** One of the job's names. */
  readonly name: string;
  readonly job: VolumeJob;
  /** Aborts when the job has ended or this manager no longer leads. */
  readonly signal: AbortSignal;
}

interface Pause {
  beganMs?: number;
  /** Set while this leader knows that the job has replaced nothing, although it is `Replacing`. */
  isUntouched?: boolean;
}

/** @throws FleetError if the restore failed, and no task can start with a part of its data */
export async function restore(run: Restore): Promise<void> {
  const { work, name, job: { ID: id, NodeID }, signal } = run;
  const { store, clock, perform } = work.options;
  const pause: Pause = {};
  for (;;) {
    try {
      return await attempt(run, pause);
    } catch (error) {
      const { Replacing, Problem: known } = jobOf(run, name);
      if (!Replacing || !store.get("node", NodeID)) throw error;
      // A container has started on the data. Waiting for it would replace the data at any later stop.
      if (pause.isUntouched && kindOf(error) === "conflict") throw error;
      pause.isUntouched = false;
      const Problem = messageOf(error);
      if (Problem !== known) await perform("volume.job-progress", { name, id, job: { Problem } });
    }
    await sleep(clock, STUCK_RETRY_MS, signal);
  }
}

/** The job as it is stored now. */
function jobOf({ work, job, signal }: Restore, name: string): VolumeJob {
  signal.throwIfAborted();
  const stored = work.options.store.get("volume", name)?.Job;
  if (stored?.ID === job.ID) return stored;
  throw new FleetError("canceled", "the restore has ended");
}

async function attempt(run: Restore, pause: Pause): Promise<void> {
  const { work, requests, name, job, signal } = run;
  const { store, clock, perform } = work.options;
  const { ID: id, NodeID, Names = [name] } = job;
  // A folder inside another folder of the job comes back as a part of that folder.
  const names = Names.filter((inner) => !Names.some((outer) => inner.startsWith(`${outer}/`)));
  const progress = (job: Pick<VolumeJob, "Bytes" | "Replacing">) =>
    perform("volume.job-progress", { name, id, job: { ...job, Phase: "stop" } });
  const whenUnused = <C extends NodeCall>(call: C, args: ArgsOf<C>) => {
    const ask = () =>
      requests.patiently(signal, () => callNode(work.options, NodeID, call, args, run));
    return requests.whenUnused(job, name, ask, signal);
  };
  let { Bytes } = jobOf(run, name);
  if (Bytes === undefined) {
    Bytes = 0;
    await refuseOtherNames(work, { nodeId: NodeID, names: Names }, signal);
    for (const each of names) Bytes += await fetchData(run, each);
    if (!await progress({ Bytes })) return;
  }
  pause.beganMs ??= work.pauseBeganMs(name);
  const isNew = hasDataLevel(store.get("node", NodeID));
  // An old node cannot tell when the tasks have stopped. Its single volume is replaced in one step.
  if (!jobOf(run, name).Replacing && (isNew || names.length > 1)) {
    for (const each of isNew ? names : []) {
      await whenUnused(BACKUP_CALLS["backup-unused"], { name: each });
    }
    if (!await progress({ Replacing: true })) return;
    pause.isUntouched = true;
  }
  for (const each of names) {
    const query = { name: each, store: "incoming", at: job.StartedAt } as const;
    await whenUnused(DATA_CALLS["volume-adopt"], query).catch(async (error: unknown) => {
      if (kindOf(error) !== "not-found") throw error;
      // A person has pruned the fetched data.
      await fetchData(run, each);
      await whenUnused(DATA_CALLS["volume-adopt"], query);
    });
    pause.isUntouched = false;
  }
  for (const each of names) {
    await requests.patiently(
      signal,
      () => callNode(work.options, NodeID, DATA_CALLS["volume-flush"], { name: each }, { signal }),
    );
  }
  const result = { Bytes, PauseMs: Math.max(0, clock.now() - pause.beganMs) };
  await perform("volume.job-ended", { name, id, result });
}

/** Has the node get one name's data ready beside its volumes. Returns the size in bytes. */
async function fetchData(run: Restore, name: string): Promise<number> {
  const { work, requests, signal } = run;
  const { NodeID, Aside, Snapshot: snapshot = "" } = jobOf(run, name);
  if (Aside !== undefined) {
    const ask = () =>
      callNode(
        work.options,
        NodeID,
        BACKUP_CALLS["backup-aside"],
        { name, id: `${name}@${Aside}` },
        { signal },
      );
    return await requests.patiently(signal, ask);
  }
  const { BackupRepository: repository, ID } = clusterOf(work.options.store) ?? {};
  if (!repository) throw new FleetError("conflict", "the cluster has no backup repository");
  const request = { access: accessOf(repository, ID), name, snapshot };
  return await requests.ask(NodeID, BACKUP_CALLS["backup-fetch"], request, { signal });
}
