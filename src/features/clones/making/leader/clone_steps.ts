/**
 * The job that makes a clone: plan, stage, apply. Nothing uses the clone's data before the last
 * step, so a new leader deletes what has arrived, and begins again.
 */
import { FleetError } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { StepContext } from "@/src/features/backups/jobs/job_run.leader.ts";
import type { StackJob } from "@/src/features/backups/records/model/data_job.ts";
import type { StackRecord } from "@/src/features/backups/records/model/stack_backup.ts";
import { followDisk } from "@/src/features/backups/repository/follow_disk.leader.ts";
import { fileWrites, specsToCreate } from "@/src/features/backups/restore/core/state_writes.ts";
import { bringImages, recordToRestore } from "@/src/features/backups/restore/leader/saved_stack.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { partsOf } from "@/src/features/volumes/inventory/core/cover.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { withPlainVolumes } from "@/src/model/data/plain_volumes.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { timeText } from "@/src/model/meta.ts";
import { type Clone, cloneOf, ownDataName } from "@/src/model/stacks/clone.ts";
import type { View } from "@/src/model/view.ts";
import { beginWith, type JobKind, type Steps } from "@/src/roles/manager/job_runner.ts";
import { ownNames } from "../../records/clone_names.core.ts";
import { checkReadable, presentState } from "../core/clone_sources.ts";
import { stateOfClone } from "../core/clone_state.ts";
import { stageParts } from "./stage_parts.ts";

/** What the original runs, or ran at its backup. */
type Original = Pick<StackRecord, "State" | "Blanks">;

interface Staged extends Original {
  /** The moment of the data. */
  readonly at: string;
}

/** Afterwards the clone's data is in place, and no container uses it yet. */
export const stageClone: Steps<StepContext, Staged | undefined> = beginWith(readOriginal)
  .followedBy(stageData);

export const cloneJob: JobKind<StepContext, StepContext> = {
  maxAtOnce: 2,
  open: (context) => context,
  steps: stageClone.followedBy(createServices),
};

const jobOf = (run: StepContext): StackJob => run.job() as StackJob;

const ownClone = (run: StepContext): Clone => cloneOf(run.store, jobOf(run).Stack)!;

/** Undefined if an earlier leader has created the services. */
async function readOriginal(run: StepContext): Promise<Original | undefined> {
  const job = jobOf(run);
  if (job.Phase === "start") return undefined;
  if (job.Backup === undefined) return { State: presentState(run.store, ownClone(run).Of) };
  await followDisk(run.work, job.Parts[0]?.NodeID, run.signal);
  const record = await recordToRestore(run, job);
  const { state } = stateOfClone(run.store, ownClone(run), record.State);
  await bringImages(run, job, { ...record, State: state });
  return record;
}

async function stageData(
  run: StepContext,
  original: Original | undefined,
): Promise<Staged | undefined> {
  if (!original) return undefined;
  const job = jobOf(run);
  const clone = ownClone(run);
  const { state } = stateOfClone(run.store, clone, original.State);
  const before = sourceText(run.store, job, clone);
  const mounted = ownNames(clone, state.Services);
  const { copiedMs } = await stageParts(run, { clone, specs: state.Services, mounted });
  if (sourceText(run.store, job, clone) !== before) {
    throw new FleetError("conflict", `${clone.Of} has changed while it was copied: clone it again`);
  }
  const isLive = job.Parts.some(({ SavedAs, From }) =>
    partsOf(run.store, clone.Of).some(({ Name, NodeID }) => Name === SavedAs && NodeID === From)
  );
  return { ...original, at: isLive ? timeText(copiedMs) : clone.At };
}

/**
 * A text that changes if the original gets other code or other data. The job does not reserve the
 * original, so that its updates, moves and backups never wait for a clone.
 * @throws FleetError if its data cannot be read now
 */
function sourceText(view: View, job: StackJob, clone: Clone): string {
  if (job.Backup !== undefined) return "";
  const parts = job.Parts.flatMap(({ SavedAs, From }) =>
    From ? { Name: SavedAs!, NodeID: From } : []
  );
  checkReadable(view, parts);
  const data = parts.map(({ Name, NodeID }) => {
    const volume = view.get("volume", Name)!;
    return [Name, volume.LastRestore?.ID, placeOn(volume, NodeID)?.AnewAt];
  });
  const nodes = partsOf(view, clone.Of).map(({ Name, NodeID }) => [Name, NodeID]);
  const images = presentState(view, clone.Of).Services
    .map(({ Name, TaskTemplate }) => [Name, TaskTemplate?.ContainerSpec?.Image]);
  return JSON.stringify([data, nodes, images]);
}

/** This ends the job of a clone. A proof then has the phase `start`. */
export async function createServices(run: StepContext, staged: Staged | undefined): Promise<void> {
  if (!staged) return;
  const { store } = run;
  const job = jobOf(run);
  const clone = ownClone(run);
  const nodeOf = (name: string): string | undefined => {
    const part = job.Parts.find(({ Name }) => overlaps(name, Name)) ?? job.Parts[0];
    return part && nameOfNode(store, part.NodeID);
  };
  const { state } = stateOfClone(store, clone, staged.State, nodeOf);
  for (const { method, args } of fileWrites(store, clone.Name, state)) {
    run.signal.throwIfAborted();
    await run.perform(method, args);
  }
  const specs = specsToCreate(store, state).map((spec) =>
    job.Plain ? withPlainVolumes(spec, job.Plain[spec.Name!] ?? []) : spec
  );
  const revival = {
    specs,
    data: state.Data,
    past: state.Past ?? [],
    ...(state.Version && { version: firstVersion(clone, state.Version) }),
  };
  const mounted = ownNames(clone, specs);
  const blanks = (staged.Blanks ?? [])
    .map((blank) => ({ ...blank, Name: ownDataName(clone, blank.Name) }))
    .filter(({ Name }) => mounted.includes(Name));
  await run.perform("clone.apply", {
    name: clone.Name,
    id: run.id,
    at: staged.at,
    revival,
    blanks,
  });
}

function firstVersion(
  { Of, Backup }: Clone,
  { Number, File, Project, Overrides, Folder }: Version,
) {
  const source = Backup === undefined ? "" : `, from backup ${Backup}`;
  return {
    File,
    ...(Project && { Project }),
    ...(Overrides && { Overrides }),
    ...(Folder && { Folder }),
    Warnings: [],
    Output: `A clone of version ${Number} of ${Of}${source}.\n`,
  };
}
