/**
 * The last step of `fleet stack restore`, after the data is in place. It brings back the `state`
 * that the backup has saved: the project's files, the networks, secrets and configs, and then the
 * services.
 */
import { withPlainVolumes } from "@/src/model/data/plain_volumes.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Source } from "@/src/features/stacks/records/model/stack.ts";
import { fileWrites, isReplaced, specsToCreate } from "../core/state_writes.ts";
import type { StackRecord, StackState } from "../../records/model/stack_backup.ts";
import type { JobRun } from "../../jobs/job_run.leader.ts";
import { storedSentence } from "@/src/features/volumes/inventory/core/volume_records.ts";
import { restoredFolder } from "../core/project_trust.ts";
import { NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import { type ReturnedProject, returnProject } from "../write_project.calls.ts";
import type { Blank } from "@/src/model/data/blank_data.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import { fetchReport } from "@/src/features/volumes/inventory/leader/fetch_report.ts";
import { noteFailure } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { isProjectPart } from "../../records/model/project_parts.ts";
import { withRestoredOriginals } from "../core/project_parts.ts";
import { namesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { StackJob } from "../../records/model/data_job.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";

/** Brings back all but the data. Returns the arguments with which the job's end creates the services. */
export async function prepareServices(
  run: JobRun,
  job: StackJob,
  record: StackRecord,
): Promise<Omit<ControlArgs<"job.ended">, "id">> {
  const name = job.Stack;
  const { store, perform } = run;
  const state = record.State;
  const blanks = record.Blanks ?? [];
  await refreshRecords(run, blanks);
  const project = await writeProject(run, name, job, state);
  // `fileWrites` are the changes that bring back the stack's networks, secrets and configs.
  for (const { method, args } of fileWrites(store, name, state)) await perform(method, args);
  // For a deployer, `Plain` lists each service's volumes that must have no driver options.
  const specs = specsToCreate(store, state).map((spec) =>
    job.Plain ? withPlainVolumes(spec, job.Plain[spec.Name!] ?? []) : spec
  );
  const version = versionToAdd(run, name, job, state, project);
  const result = resultOf(job, project);
  // For each service, the project's files that it mounts, and which of them have just come back.
  const written = withRestoredOriginals(state, job.Parts, project.written ?? {});
  // The "revival" is all that the leader needs to create the services again. Its `data` names the
  // volume or folder behind each mount whose source the compose file does not spell out.
  const revival = {
    specs,
    past: state.Past ?? [],
    written,
    keptSecrets: state.Files.filter((file) => isReplaced(store, file)).map(({ Name }) => Name),
    data: state.Data,
    protections: state.Protections ?? [],
    ...(version && { version }),
  };
  return { result, revival, blanks };
}

/** Asks the nodes whether they still have this data, because nobody may have noticed its loss. */
async function refreshRecords(
  { store, work, signal }: JobRun,
  blanks: readonly Blank[],
): Promise<void> {
  const places = blanks.flatMap(({ Name }) => store.get("volume", Name)?.Places ?? []);
  for (const nodeId of new Set(places.map(({ NodeID }) => NodeID))) {
    if (!isReady(store, nodeId)) continue;
    await fetchReport(work.options, nodeId, () => [], signal)
      .catch((error: unknown) =>
        noteFailure(work.options, "a node did not report its data", error)
      );
  }
}

/** Writes the missing files of the project's folder, such as its compose file. */
async function writeProject(
  run: JobRun,
  stack: string,
  job: StackJob,
  state: StackState,
): Promise<ReturnedProject> {
  const read = run.readProject;
  // If the project's node is lost, the other files join the mounted ones.
  const managerId = job.Parts.find(isProjectPart)?.NodeID ?? run.work.options.nodeId;
  // `Plain` is set if the person has the role "deployer", which must not write to a host's folders.
  if (job.Plain || !read || !managerId) return {};
  return await returnProject({ link: run, signal: run.signal }, state.Version, async (version) => {
    // The code for YAML loads only when it is needed, to save memory.
    const { planProject } = await import("../core/project_plan.ts");
    // `NO_NEEDS` parses the project without requiring any service's files, such as its `env_file`.
    const { file } = await read(stack, version, NO_NEEDS);
    const request = { stack, state, managerId, isRecovery: false, restored: namesOf(job.Parts) };
    return planProject(run.store, request, file);
  });
}

/**
 * The new entry in the stack's history. Undefined if the backup has no version, or if the stack
 * stays down at its present version.
 */
function versionToAdd(
  { store }: JobRun,
  name: string,
  job: StackJob,
  state: StackState,
  project: ReturnedProject,
) {
  const saved = state.Version;
  if (!saved) return undefined;
  const staysDown = state.Services.length === 0;
  if (staysDown && versionInUse(store, name)?.Time === saved.Time) return undefined;
  // The folder records whether the files are from people who may write to the hosts (`isVouched`).
  // So a restore by an administrator does not make untrusted files trusted.
  const folder = restoredFolder(store, name, state, project.isVouched);
  const source = job.Aside ? `before the restore of ${job.Aside}` : `backup ${job.Backup}`;
  return {
    ...sourceOf(saved, folder),
    ...(saved.Standby && { Standby: saved.Standby }),
    Warnings: [],
    Output: `Version ${saved.Number}, from ${source}.\n`,
  };
}

/** The job has the notes on the data, which an earlier leader may have replaced. */
function resultOf(job: StackJob, { note }: ReturnedProject) {
  return {
    ...(job.Note && { Note: job.Note }),
    ...(job.Unrestored && { Unrestored: job.Unrestored }),
    ...(note && { ProjectNote: storedSentence(note) }),
  };
}

/** The files of a version, with another `Folder`. */
function sourceOf({ File, Project, Overrides }: Source, Folder: Source["Folder"]): Source {
  return {
    File,
    ...(Project && { Project }),
    ...(Overrides && { Overrides }),
    ...(Folder && { Folder }),
  };
}
