/**
 * Prepares the restore of a path on this node, for its three sources: a snapshot of a volume or
 * folder, the project's own files, and the files that such a restore has replaced. `put_files.ts`
 * does the rest.
 */
import { basename, dirname } from "node:path";
import { isSetIdForbidden, SET_ID_FORBIDDEN } from "@/src/adapters/host/set_id_bits.ts";
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle, isInside } from "@/src/model/data/task_data.ts";
import type { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { bytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import {
  firstLink,
  isDirectory,
  realPath,
} from "@/src/features/volumes/disks/adapters/path_facts.ts";
import { copyTree } from "@/src/features/volumes/disks/adapters/copy_at_rest.ts";
import { sizeOf } from "@/src/features/volumes/disks/adapters/folders.ts";
import type { LocalVolume } from "@/src/features/volumes/inventory/adapters/engine_volumes.ts";
import { treeMissing } from "@/src/features/volumes/kept/adapters/kept_source.ts";
import { checkAsideMounts, listAside } from "@/src/features/volumes/set_aside/adapters/entries.ts";
import { restorePaths } from "../../restore/adapters/restore_paths.ts";
import { exactBytesOf } from "../../repository/adapters/exact_bytes.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { accessByPath, addItem } from "../../restore/adapters/add_item.ts";
import { checkPaths } from "../../restore/adapters/write_project.ts";
import type { ProjectOrder } from "../../records/model/project_folder.ts";
import type { PutResult } from "../backup_files.model.ts";
import { putFiles, type PutJob } from "./put_files.ts";
import { savedData, type SavedPath, savedRoom, withSqliteFiles } from "./saved_files.ts";
import { savedSpelling } from "./saved_names.ts";

type Common = Pick<PutJob, "stack" | "folders" | "projects" | "spared" | "isDryRun">;

type SavedPut = SavedPath & Common & { readonly savedAs?: string | undefined };

/** Restores a path in a volume or folder. Another job that replaces this data cancels it. */
export function putSaved(
  volumes: NodeVolumes,
  restic: Restic,
  request: SavedPut,
  caller: AbortSignal,
): Promise<PutResult> {
  const { received } = volumes;
  return received.whileIdle(request.name, caller, async (signal) => {
    await received.checkWhole([request.name], signal);
    const job = await savedJob(volumes, restic, request, signal);
    return await putFiles(received.replacer.swaps, job, signal);
  });
}

async function savedJob(
  volumes: NodeVolumes,
  restic: Restic,
  request: SavedPut,
  signal: AbortSignal,
): Promise<PutJob> {
  const { snapshot, name, savedAs = name, inner, folders } = request;
  // If this process may not set setuid and setgid bits, restic silently restores wrong modes.
  if (isSetIdForbidden()) throw new FleetError("unavailable", SET_ID_FORBIDDEN);
  const data = await volumes.data.find(name, signal);
  const root = realPath(data.folder);
  const { root: from, tags } = await savedData(restic, { ...request, name: savedAs }, signal);
  if (root !== from) checkNoPlantedLink(name, root, folders);
  const top = await savedSpelling(restic, { snapshot, root: from, inner }, signal);
  const paths = inner === "" ? [top] : withSqliteFiles(top);
  const { bytes, sparseFiles } = await savedRoom(restic, snapshot, paths, signal);
  const fetchInto = async (work: string) => {
    const files = { snapshot, paths, sparseFiles, exactBytes: await exactBytesOf(tags) };
    await restorePaths(restic, files, `${work}/${snapshot}`, signal);
    return `${work}/${snapshot}${from}`;
  };
  const job: PutJob = {
    ...request,
    root,
    inner: top.slice(bytePath(from).length),
    bytes,
    isProject: false,
    ...useOfData(volumes, data, request, signal),
    fetch: fetchInto,
  };
  if (isDirectory(root)) return job;

  // The data is one file.
  if (inner !== "") throw new FleetError("conflict", `${name} is no folder now: add --to FOLDER`);
  return {
    ...job,
    root: dirname(root),
    inner: bytePath(`/${basename(root)}`),
    async fetch(work) {
      const file = await fetchInto(work);
      // A link may have given the file another name since the backup.
      await Deno.rename(file, `${dirname(file)}/${basename(root)}`);
      return dirname(file);
    },
  };
}

type Use = Pick<PutJob, "isInUse" | "writtenMounts">;

/** No container writes to a project's own files. */
const NO_USE: Use = {
  isInUse: () => Promise.resolve(false),
  writtenMounts: () => Promise.resolve([]),
};

function useOfData(
  volumes: NodeVolumes,
  data: LocalVolume,
  { name, folders }: Pick<PutJob, "name" | "folders">,
  signal: AbortSignal,
): Use {
  // A container with a folder around the data counts only if it is the app, and not a file manager.
  const findUsers = folders.some((folder) => isInside(name, folder)) ? "writers" : "users";
  return {
    isInUse: async () => (await volumes.data[findUsers]([data], signal)).length > 0,
    writtenMounts: () => volumes.data.writtenMounts([data], signal),
  };
}

/**
 * A folder can be mounted by itself, and also lie in another mounted folder. The app can then
 * replace it by a link, so its path must have no link below the outer folder.
 * @param root the path to which `name` has led
 * @throws FleetError conflict
 */
function checkNoPlantedLink(name: string, root: string, folders: readonly string[]): void {
  const [outer] = folders.filter((folder) => isInside(name, folder)).toSorted();
  if (outer === undefined || root === realPath(outer) + name.slice(outer.length)) return;
  const link = outer + (firstLink(outer, name.slice(outer.length)) ?? "");
  throw new FleetError(
    "conflict",
    `the link ${link} has moved ${dataTitle(name)} since the backup: add --to FOLDER`,
  );
}

/** Restores the project's own file or folder `path`, from the items of an order. */
export async function putProject(
  volumes: NodeVolumes,
  order: ProjectOrder,
  request: Common & { readonly path: string },
  caller: AbortSignal,
): Promise<PutResult> {
  const { path, folders } = request;
  await checkPaths(order);
  const isInProject = path === order.folder || isInside(path, order.folder);
  const name = isInProject ? order.folder : dirname(path);
  const root = realPath(name);
  if (!isDirectory(root)) {
    const text = `${name} is gone: add --to FOLDER, or use fleet stack checkout ${order.stack}`;
    throw new FleetError("conflict", text);
  }
  checkNoPlantedLink(name, root, folders);
  // A file whose former owner is unknown gets the owner of this folder.
  const { uid, gid } = await Deno.stat(root);
  const access = [{ Path: name, Uid: uid!, Gid: gid!, Mode: 0o700 }, ...order.access];
  const job: PutJob = {
    ...request,
    name,
    root,
    inner: bytePath(path.slice(name.length)),
    bytes: order.items.reduce((sum, { packed }) => sum + packed.length, 0),
    isProject: true,
    ...NO_USE,
    async fetch(work) {
      for (const item of order.items) {
        await addItem(work + item.path, item, accessByPath(access, work));
      }
      return work + name;
    },
  };
  const { received } = volumes;
  const put = (signal: AbortSignal) => putFiles(received.replacer.swaps, job, signal);
  return await received.whileIdle(name, caller, put);
}

type KeptPut = Common & { readonly name: string; readonly time: string };

/** Puts back the files that an earlier put has replaced. Their kept tree stays as it is. */
export function putKept(
  volumes: NodeVolumes,
  request: KeptPut,
  caller: AbortSignal,
): Promise<PutResult> {
  const { received } = volumes;
  return received.whileIdle(request.name, caller, async (signal) => {
    await received.checkWhole([request.name], signal);
    const job = await keptJob(volumes, request, signal);
    return await putFiles(received.replacer.swaps, job, signal);
  });
}

async function keptJob(
  volumes: NodeVolumes,
  request: KeptPut,
  signal: AbortSignal,
): Promise<PutJob> {
  const { name, time, isDryRun } = request;
  const id = `${name}@${time}`;
  const ownFolder = await volumes.received.stores.ownFolder(signal);
  await checkAsideMounts(ownFolder);
  const { put, pieces } = listAside(ownFolder).find((aside) => aside.id === id) ?? {};
  const tree = pieces?.[""];
  if (!put || tree === undefined) throw treeMissing(id);

  const data = put.isProject ? undefined : await volumes.data.find(name, signal);
  const path = realPath(data?.folder ?? name);
  const root = isDirectory(path) ? path : dirname(path);
  if (root !== put.root) {
    throw new FleetError("conflict", `${name} is no longer in ${put.root}: add --to FOLDER`);
  }
  return {
    ...request,
    root,
    inner: "",
    bytes: isDryRun ? 0 : await sizeOf(tree, signal) ?? 0,
    isProject: put.isProject,
    isPartial: true,
    ...(data ? useOfData(volumes, data, request, signal) : NO_USE),
    async fetch(work) {
      // A dry run only reads the fetched files.
      if (isDryRun) return tree;
      await copyTree(tree, `${work}/files`);
      return `${work}/files`;
    },
  };
}
