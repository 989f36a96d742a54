/**
 * Prepares the restore of a path on this node, for its two sources: a snapshot of a volume or
 * folder, and the project's own files. `put_files.ts` does the rest.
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
import { restorePaths } from "../../restore/adapters/restore_paths.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { accessByPath, addItem } from "../../restore/adapters/add_item.ts";
import { checkPaths } from "../../restore/adapters/write_project.ts";
import type { ProjectOrder } from "../../records/model/project_folder.ts";
import type { PutResult } from "../model/backup_files.ts";
import { putFiles, type PutJob } from "./put_files.ts";
import { type SavedPath, savedRoom, savedRoot, withSqliteFiles } from "./saved_files.ts";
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
  const from = await savedRoot(restic, { ...request, name: savedAs }, signal);
  if (root !== from) checkNoPlantedLink(name, root, folders);
  // A container with a folder around the data counts only if it is the app, and not a file manager.
  const findUsers = folders.some((folder) => isInside(name, folder)) ? "writers" : "users";
  const isInUse = async () => (await volumes.data[findUsers]([data], signal)).length > 0;
  const top = await savedSpelling(restic, { snapshot, root: from, inner }, signal);
  const paths = inner === "" ? [top] : withSqliteFiles(top);
  const { bytes, sparseFiles } = await savedRoom(restic, snapshot, paths, signal);
  const fetchInto = async (work: string) => {
    await restorePaths(restic, { snapshot, paths, sparseFiles }, `${work}/${snapshot}`, signal);
    return `${work}/${snapshot}${from}`;
  };
  const job: PutJob = {
    ...request,
    root,
    inner: top.slice(bytePath(from).length),
    bytes,
    hasTimes: true,
    isInUse,
    writtenMounts: () => volumes.data.writtenMounts([data], signal),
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
    hasTimes: false,
    isInUse: () => Promise.resolve(false),
    writtenMounts: () => Promise.resolve([]),
    async fetch(work) {
      for (const item of order.items) {
        await addItem(work + item.path, item, accessByPath(access, work));
      }
      return work + name;
    },
  };
  const { received } = volumes;
  const put = (signal: AbortSignal) => putFiles(received.replacer.swaps, job, signal);
  const result = await received.whileIdle(name, caller, put);
  return result.Replaced > 0 ? { ...result, NeedsDeployment: true } : result;
}
