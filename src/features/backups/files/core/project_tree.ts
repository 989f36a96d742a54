/**
 * The project's own files in a backup, such as its compose file and `.env`, as one tree. They come
 * from the backup's record, and not from restic's snapshots of the data.
 */
import { type TarItem, toTarPath } from "@/src/base/tar_stream.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { cleanPath, isFolder } from "@/src/model/data/task_data.ts";
import { type PackedEntry, unpack } from "@/src/model/project_files/packed_files.ts";
import type { View } from "@/src/model/view.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import { projectItems } from "../../restore/core/project_items.ts";
import { outsideData } from "../../restore/core/project_plan.ts";
import type { FileFacts } from "../backup_files.model.ts";
import { pathIn } from "../../records/core/stored_project.ts";
import { isAtOrBelow, projectFolder, scopeOf, shortName } from "./backup_paths.ts";

/** By absolute path, each folder before its entries. */
export type ProjectTree = ReadonlyMap<string, PackedEntry>;

const FOLDER: PackedEntry = {
  path: "",
  kind: "folder",
  mode: 0o755,
  uid: 0,
  gid: 0,
  bytes: new Uint8Array(),
};

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/"));
const baseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

/** @param file the parsed compose file of the record's version, which must exist */
export function projectTree(view: View, record: StackRecord, file: StackFile): ProjectTree {
  const { Stack: stack, State: state } = record;
  const Folder = projectFolder(record);
  const { items, access } = projectItems({ stack, state, version: state.Version!, Folder, file });
  const tree = new Map<string, PackedEntry>();
  for (const item of outsideData(view, state, items)) {
    const former = access.find(({ Path }) => Path === item.path);
    const hasOwnRights = item.role === "mount" || !former;
    const rights = hasOwnRights ? {} : { mode: former.Mode, uid: former.Uid, gid: former.Gid };
    for (const entry of unpack(Uint8Array.fromBase64(item.packed))) {
      const path = cleanPath(`${item.path}/${entry.path}`);
      for (let folder = parentOf(path); folder && !tree.has(folder); folder = parentOf(folder)) {
        tree.set(folder, FOLDER);
      }
      tree.set(path, { ...entry, ...rights });
    }
  }
  return new Map([...tree].sort(([a], [b]) => a < b ? -1 : 1));
}

/**
 * The project's paths that containers see at `given`, such as those of `./conf:/etc/app:ro`. The
 * services in a record lack these mounts, because the cluster stores such files itself.
 */
export function mountedProjectPaths(record: StackRecord, file: StackFile, given: string): string[] {
  const { path, services } = scopeOf(record, given);
  if (!isFolder(path)) return [];
  const inContainer = cleanPath(path);
  const paths = services.flatMap((service) => {
    const [mount] = (file.services[shortName(record, service)]?.volumes ?? [])
      .map((volume) => ({ ...volume, target: cleanPath(volume.target ?? "") }))
      .filter(({ target }) => isAtOrBelow(inContainer, target))
      .toSorted((a, b) => b.target.length - a.target.length);
    if (mount?.type !== "bind" || !mount.source) return [];
    const inner = inContainer.slice(mount.target.length);
    return pathIn({ Folder: projectFolder(record) }, mount.source) + inner;
  });
  return [...new Set(paths)];
}

/** The paths directly in a folder. */
export const pathsIn = (tree: ProjectTree, folder: string): string[] =>
  [...tree.keys()].filter((path) => parentOf(path) === folder);

export function projectFacts(tree: ProjectTree, path: string): FileFacts {
  const { kind, bytes } = tree.get(path) ?? FOLDER;
  return { Name: baseName(path), Type: kind, ...(kind === "file" && { Size: bytes.length }) };
}

/** The file or folder `top` as the items of an archive. The backup has no times of these files. */
export function projectArchive(tree: ProjectTree, top: string, timeMs: number): TarItem[] {
  return [...tree].filter(([path]) => isAtOrBelow(path, top))
    .map(([path, { kind, mode, uid, gid, bytes }]) => ({
      path: toTarPath(path.slice(parentOf(top).length + 1)),
      type: kind,
      size: kind === "file" ? bytes.length : 0,
      mode,
      uid,
      gid,
      mtime: Math.floor(timeMs / 1_000),
      body: kind === "file" ? [bytes] : [],
      ...(kind === "link" && { target: toTarPath(new TextDecoder().decode(bytes)) }),
    }));
}
