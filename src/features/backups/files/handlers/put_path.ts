/** Has a node put files of a backup or of a kept tree back in their place, while the app runs. */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { FleetError } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { accessOf } from "../../repository/model/backup_repository.ts";
import { repositoryInPlace } from "../../repository/handlers/read_repository.ts";
import { sendInPieces } from "../../restore/write_project.calls.ts";
import { innerDataWarnings, projectsAround } from "../../restore/core/inner_data.ts";
import { isOnNoNode } from "../../records/model/project_folder.ts";
import { type InData, savedName } from "../core/backup_paths.ts";
import {
  checkNoJob,
  checkNotReplaced,
  foldersToSpare,
  presentNode,
  writableFolders,
} from "../core/put_checks.ts";
import type { PathRestoreAnswer, PutAnswer, PutResult } from "../backup_files.model.ts";
import { FILE_CALLS } from "../file_calls.model.ts";
import type { FoundPath, PathRequest } from "./find_path.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { KEPT_ID, type PutBack } from "@/src/features/volumes/kept/kept_tree.model.ts";
import { hasLeftNode } from "@/src/features/volumes/kept/kept_trees.core.ts";
import { workingNode } from "@/src/features/volumes/jobs/core/job_checks.ts";

/** A restore whose node is chosen. */
interface Put {
  readonly nodeId: string;
  /** The volume, folder or file that other jobs must leave alone. */
  readonly name: string;
  readonly needsRestic: boolean;
  /** What the files are and where they come from, for the log. */
  readonly source: string;
  /** The services as the backup has them. */
  readonly formerServices?: StackRecord["State"]["Services"];
  readonly warnings?: readonly string[];
  run(common: CommonArgs, signal: AbortSignal): Promise<PutResult>;
}

type PathPut = Omit<Put, "source">;

interface CommonArgs {
  readonly stack: string;
  readonly folders: readonly string[];
  readonly projects: readonly string[];
  readonly isDryRun: boolean;
}

/** @throws FleetError conflict, invalid, unavailable */
export async function putPath(
  request: PathRequest,
  found: FoundPath,
  isDryRun: boolean,
): Promise<PathRestoreAnswer> {
  const { record, meaning, listing: { Backup, Entry: { Path } } } = found;
  const put = meaning.kind === "data"
    ? await dataPut(request, meaning)
    : await projectPut(request, found, meaning.path);
  const source = `${JSON.stringify(Path)} from backup ${Backup.ID}`;
  const whole = { ...put, source, formerServices: record.State.Services };
  return { ...await runPut(request, whole, isDryRun), Backup, Path };
}

/**
 * Puts back the files that a restore of a path has replaced.
 * @throws FleetError conflict, invalid, not-found, unavailable
 */
export async function putKeptFiles(
  own: Backend,
  { ID, NodeID: nodeId }: PutBack,
  isDryRun: boolean,
  signal: AbortSignal,
): Promise<PutAnswer> {
  const [, name = ID, time = ""] = KEPT_ID.exec(ID) ?? [];
  const { Trees } = await callNode(nodeLink(own), nodeId, DATA_CALLS["kept-trees"], {}, { signal });
  const stack = Trees.find((tree) => tree.name === name && tree.time === time)?.putBy;
  if (stack === undefined) {
    throw new FleetError("not-found", `the node has no single files ${ID}: see fleet volume ls`);
  }
  const { value: others } = await own.read((view) => {
    if (hasLeftNode(view, name, nodeId)) {
      const text = `${name} is no longer in use on ${nameOfNode(view, nodeId)}: add --to FOLDER`;
      throw new FleetError("conflict", text);
    }
    return foldersToSpare(view, { stack, nodeId }, { part: { Name: name, Slots: [] }, inner: "" });
  }, signal);
  const kept = { name, time, spared: others.map((folder) => folder.inner) };
  const put: Put = {
    nodeId,
    name,
    needsRestic: false,
    source: JSON.stringify(ID),
    run: (common, signal) =>
      callNode(nodeLink(own), nodeId, FILE_CALLS["kept-put"], { ...kept, ...common }, { signal }),
  };
  return { ...await runPut({ own, stack, signal }, put, isDryRun), Path: ID };
}

async function runPut(
  { own, stack, signal }: Pick<PathRequest, "own" | "stack" | "signal">,
  put: Put,
  isDryRun: boolean,
): Promise<Omit<PutAnswer, "Path">> {
  const { value: { Node, folders, projects }, stale } = await own.read((view) => {
    workingNode(view, put.nodeId, put.needsRestic);
    checkNoJob(view, stack, put.name);
    return {
      Node: nameOfNode(view, put.nodeId),
      folders: writableFolders(view, stack, put.formerServices ?? []),
      projects: projectsAround(view, [put.name]),
    };
  }, signal);
  if (stale) throw new FleetError("unavailable", "no majority of managers answers: try again");
  if (!isDryRun) {
    await own.call("stack.restore-path", { name: stack }, signal);
    own.log("info", `restoring for ${stack}: ${put.source}`);
  }
  const result = await asLongAs(
    own,
    (view) => checkNotReplaced(view, put.name),
    (stop) => put.run({ stack, folders, projects, isDryRun }, AbortSignal.any([signal, stop])),
  );
  return { ...result, Node, ...(put.warnings?.length && { Warnings: put.warnings }) };
}

/** Runs `work`, and ends it with the error of `check` as soon as a change of volumes fails that. */
async function asLongAs<T>(
  own: Backend,
  check: (view: View) => void,
  work: (stop: AbortSignal) => Promise<T>,
): Promise<T> {
  const stop = new AbortController();
  const recheck = async () => await own.read(check);
  const unwatch = own.watch((changes) => {
    if (!changes.some(({ table }) => table === "volume")) return;
    recheck().catch((error: unknown) => stop.abort(error));
  });
  try {
    await own.read(check);
    return await work(stop.signal);
  } catch (error) {
    stop.signal.throwIfAborted();
    throw error;
  } finally {
    unwatch();
  }
}

async function dataPut({ own, stack, signal }: PathRequest, path: InData): Promise<PathPut> {
  const { part, inner } = path;
  const { value: nodeId } = await own.read((view) => presentNode(view, part), signal);
  const { value: others } = await own.read((view) => foldersToSpare(view, { stack, nodeId }, path));
  const { repository, cluster } = await repositoryInPlace(own, signal);
  const access = accessOf(repository, cluster);
  const saved = {
    access,
    snapshot: part.Snapshot,
    name: part.Name,
    savedAs: savedName(part),
    inner,
  };
  const spared = others.map((folder) => folder.inner);
  return {
    nodeId,
    name: part.Name,
    needsRestic: true,
    warnings: innerDataWarnings(others),
    run: (common, signal) =>
      callNode(nodeLink(own), nodeId, FILE_CALLS["backup-put"], { ...saved, ...common, spared }, {
        signal,
      }),
  };
}

/** The project's files go back by the rules of a whole restore: only from people who are trusted. */
async function projectPut(
  { own, stack, signal }: PathRequest,
  { record: { State: state }, listing, ownFiles: { file } }: FoundPath,
  path: string,
): Promise<PathPut> {
  const refuse = (reason: string) =>
    new FleetError("conflict", `${listing.Entry.Path} ${reason}: add --to FOLDER`);
  if (!file || !state.Version?.Folder || isOnNoNode(state.Version)) {
    throw refuse("was deployed from a folder that is on no node");
  }
  const { planProject } = await import("../../restore/core/project_plan.ts");
  const wanted = { stack, state, managerId: "", isRecovery: false };
  const { value: plan } = await own.read((view) => planProject(view, wanted, file), signal);
  if (!plan) throw refuse(`is from a folder that ${stack} no longer uses`);
  if (plan.NodeID === "") throw refuse("belongs on a node that is not ready");
  if (!plan.order.inPlace) throw refuse("may not be written to its old path by fleet");
  const items = plan.order.items.filter((item) => overlaps(item.path, path));
  return {
    nodeId: plan.NodeID,
    name: path,
    needsRestic: false,
    async run(common, signal) {
      const { Result } = await sendInPieces({ ...plan.order, items }, (piece) => {
        const args = { ...common, ...piece, path };
        return callNode(nodeLink(own), plan.NodeID, FILE_CALLS["project-put"], args, { signal });
      });
      return Result!;
    },
  };
}
