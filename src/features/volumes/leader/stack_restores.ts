/**
 * Restores a stack. All nodes fetch their data while the services run. Then the services are
 * removed, the data is put in place, and the backup's services are created. So no task ever meets
 * data of another version, and no update can roll back to one.
 */
import { sleep } from "../../../base/clock.ts";
import { NS_PER_MS } from "../../../base/duration.ts";
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { STACK_LABEL } from "../../../core/data/task_data.ts";
import { callNode } from "../../../model/call_node.ts";
import { timeMs } from "../../../model/meta.ts";
import { withPlainVolumes } from "../../../model/plain_volumes.ts";
import { slotName } from "../../../model/task.ts";
import { isTerminal } from "../../../model/task_state.ts";
import { versionInUse } from "../../stacks/model/revival.ts";
import type { Source } from "../../stacks/model/stack.ts";
import { nodesForBackups } from "../core/backups.ts";
import { folderAround, namesOf } from "../core/stack_data.ts";
import { fileWrites, specsToCreate } from "../core/stack_state.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import { DATA_CALLS } from "../model/data_calls.ts";
import { recordFrom } from "../model/stack_backup.ts";
import type { StackJob, StackPart, StackRecord } from "../model/stack_backup.ts";
import { STOP_LOOK_MS, STOP_MS } from "./backup_requests.ts";
import { refuseOtherNames } from "./other_names.ts";
import { STUCK_RETRY_MS } from "./restores.ts";
import { onAllNodes, repositoryAccess } from "./stack_backups.ts";
import type { StackRun } from "./stack_backups.ts";
import { clusterOf } from "../../../model/view.ts";

/** @throws FleetError if the restore failed before it has changed anything */
export async function restoreStack(run: StackRun): Promise<void> {
  const { work: { options: { clock, perform } }, name, job: { ID: id }, signal } = run;
  let record: StackRecord | undefined;
  for (;;) {
    try {
      return await attempt(run, record ??= await readRecord(run));
    } catch (error) {
      const { Replacing, Problem: known } = jobOf(run);
      if (!Replacing) throw error;
      const Problem = messageOf(error);
      if (Problem !== known) await perform("stack.job-progress", { name, id, job: { Problem } });
    }
    await sleep(clock, STUCK_RETRY_MS, signal);
  }
}

/** The job as it is stored now. */
function jobOf({ work, name, job, signal }: StackRun): StackJob {
  signal.throwIfAborted();
  const stored = work.options.store.get("backup", name)?.Job;
  if (stored?.ID === job.ID) return stored;
  throw new FleetError("canceled", "the restore has ended");
}

function readRecord({ work, requests, job, signal }: StackRun): Promise<StackRecord> {
  const { store } = work.options;
  const ready = nodesForBackups(store).map(({ ID }) => ID);
  const ids = job.Parts.map(({ NodeID }) => NodeID);
  const nodeId = ids.find((id) => ready.includes(id)) ?? ready[0] ?? ids[0]!;
  const request = { access: repositoryAccess(store), snapshot: job.Backup! };
  return recordFrom(
    (offset) =>
      requests.ask(nodeId, BACKUP_CALLS["backup-recall"], { ...request, piece: { offset } }, {
        signal,
      }),
    work.options.seal!,
    clusterOf(store)?.BackupRepository,
  );
}

async function attempt(run: StackRun, record: StackRecord): Promise<void> {
  const { work, requests, name, job } = run;
  const { store, perform } = work.options;
  const progress = async (change: Pick<StackJob, "Phase" | "Bytes">) => {
    await perform("stack.job-progress", { name, id: job.ID, job: change });
    jobOf(run);
  };
  // A folder inside another folder of the job comes back as a part of that folder.
  const shares = [...Map.groupBy(job.Parts, ({ NodeID }) => NodeID)].map(([nodeId, all]) => (
    { nodeId, parts: all.filter(({ Name }) => !folderAround(Name, namesOf(all))) }
  ));
  const eachPart = (act: (part: StackPart, signal: AbortSignal) => Promise<void>) =>
    onAllNodes(run, shares, async ({ parts }, signal) => {
      for (const part of parts) await act(part, signal);
    });
  const fetchPart = async ({ NodeID, Name, Snapshot = "" }: StackPart, signal: AbortSignal) => {
    const request = { access: repositoryAccess(store), name: Name, snapshot: Snapshot };
    return await requests.ask(NodeID, BACKUP_CALLS["backup-fetch"], request, { signal });
  };
  const whenUnused = (
    { NodeID, Name }: StackPart,
    what: typeof BACKUP_CALLS["backup-unused"] | typeof DATA_CALLS["volume-adopt" | "volume-flush"],
    signal: AbortSignal,
  ) => {
    const query = { name: Name, store: "incoming", at: job.StartedAt };
    const ask = () =>
      requests.patiently(signal, () => callNode(work.options, NodeID, what, query, { signal }));
    return requests.whenUnused({ NodeID }, Name, ask, signal);
  };
  if (jobOf(run).Phase === "run") {
    let Bytes = 0;
    await onAllNodes(run, shares, ({ nodeId }, signal) => {
      const names = namesOf(job.Parts.filter(({ NodeID }) => NodeID === nodeId));
      return refuseOtherNames(work, { nodeId, names, stack: name }, signal);
    });
    await eachPart(async (part, signal) => {
      const bytes = await fetchPart(part, signal);
      Bytes += bytes;
    });
    await progress({ Phase: "stop", Bytes });
  }
  if (jobOf(run).Phase === "stop") {
    await whenTasksEnded(run);
    await eachPart((part, signal) => whenUnused(part, BACKUP_CALLS["backup-unused"], signal));
    await eachPart(async (part, signal) => {
      await whenUnused(part, DATA_CALLS["volume-adopt"], signal).catch(async (error: unknown) => {
        if (kindOf(error) !== "not-found") throw error;
        // A person has pruned the fetched data.
        await fetchPart(part, signal);
        await whenUnused(part, DATA_CALLS["volume-adopt"], signal);
      });
      await whenUnused(part, DATA_CALLS["volume-flush"], signal);
    });
    await progress({ Phase: "start" });
  }
  await startServices(run, record);
}

/** Services without data of their own write to the others, so their tasks must end too. */
async function whenTasksEnded({ work, name, signal }: StackRun): Promise<void> {
  const { store, clock } = work.options;
  const beganMs = clock.monotonic();
  for (;;) {
    const left = [...store.all("task")].filter(({ ServiceAnnotations, Status, NodeID = "" }) =>
      ServiceAnnotations?.Labels?.[STACK_LABEL] === name && !isTerminal(Status.State) &&
      (store.get("node", NodeID)?.Status.State ?? "down") !== "down"
    );
    if (left.length === 0) return;
    const graces = left.map(({ Spec }) => (Spec.ContainerSpec?.StopGracePeriod ?? 0) / NS_PER_MS);
    if (clock.monotonic() - beganMs > STOP_MS + Math.max(...graces)) {
      throw new FleetError("timeout", `task ${slotName(left[0]!)} does not stop: see fleet doctor`);
    }
    await sleep(clock, STOP_LOOK_MS, signal);
  }
}

async function startServices(run: StackRun, { State }: StackRecord): Promise<void> {
  const { work: { options: { store, clock, perform } }, name, job: { ID: id, Backup } } = run;
  for (const { method, args } of fileWrites(store, name, State)) await perform(method, args);
  const { Plain, Bytes = 0, StoppedAt } = jobOf(run);
  const specs = specsToCreate(store, State).map((spec) =>
    Plain ? withPlainVolumes(spec, Plain[spec.Name!] ?? []) : spec
  );
  const then = State.Version;
  const isKnown = specs.length === 0 && versionInUse(store, name)?.Time === then?.Time;
  const version = then && !isKnown &&
    { ...sourceOf(then), Warnings: [], Output: `Version ${then.Number}, from backup ${Backup}.\n` };
  const result = { Bytes, PauseMs: Math.max(0, clock.now() - timeMs(StoppedAt)) };
  const revival = { specs, data: State.Data, ...(version && { version }) };
  await perform("stack.job-ended", { name, id, result, revival });
}

function sourceOf({ File, Project, Overrides, Folder }: Source): Source {
  return {
    File,
    ...(Project && { Project }),
    ...(Overrides && { Overrides }),
    ...(Folder && { Folder }),
  };
}
