/**
 * Puts a file or folder back into data that a running app may use. The steps are: fetch into a work
 * folder that no container reaches, plan the changes, check the room, and carry the changes out.
 */
import { basename, dirname, relative } from "node:path";
import { FleetError } from "@/src/base/errors.ts";
import { isInside } from "@/src/model/data/task_data.ts";
import type { BytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { writeAndFlush } from "@/src/features/volumes/disks/adapters/written_disks.ts";
import { planChangedAside } from "@/src/features/volumes/replace/adapters/old_data.ts";
import { OpenFolder } from "@/src/features/volumes/disks/adapters/open_folder.ts";
import {
  diskOf,
  realPath,
  roomAt,
  zoneOf,
} from "@/src/features/volumes/disks/adapters/path_facts.ts";
import { addWork, noteWork } from "@/src/features/volumes/replace/adapters/swap_records.ts";
import type { Swaps } from "@/src/features/volumes/replace/adapters/swaps.ts";
import {
  newWorkPath,
  workParentsOutside,
} from "@/src/features/volumes/disks/adapters/work_folders.ts";
import type { PutResult } from "../backup_files.model.ts";
import { ChangeWriter } from "./apply_changes.ts";
import { OpenForWriting } from "./databases.ts";
import { ChangePlanner } from "./plan_changes.ts";
import { roomText } from "@/src/features/volumes/disks/room_text.model.ts";

export interface PutJob {
  readonly stack: string;
  /** The volume or folder under whose name the replaced files are set aside. */
  readonly name: string;
  /** The real path of a folder. No link below it is followed. */
  readonly root: string;
  /** The path below `root` to restore: empty, or such as `/a/b.txt`. */
  readonly inner: BytePath;
  /** The folders that the stack's containers can write to. */
  readonly folders: readonly string[];
  /** The folders of projects around `root`. */
  readonly projects?: readonly string[] | undefined;
  /** The paths below `root` that stay as they are. */
  readonly spared?: readonly string[] | undefined;
  /** The room that the fetched files take. */
  readonly bytes: number;
  /** Whether the files are a project's own, and no data. */
  readonly isProject: boolean;
  /** Set if the files are those that an earlier put has replaced, without the others around them. */
  readonly isPartial?: boolean;
  readonly isDryRun: boolean;
  /** Writes the files into a work folder. Returns the folder in it that stands for `root`. */
  fetch(work: string): Promise<string>;
  /** Whether a running container can write to the data. */
  isInUse(): Promise<boolean>;
  /** The real paths that running containers have mounted for writing. */
  writtenMounts(): Promise<readonly string[]>;
}

/** Where a job keeps its files. Its `record` lists the temporary ones, so no crash leaves them. */
interface Workplace {
  readonly ownFolder: string;
  readonly record: string;
  /** The folder around the fetched and the set-aside files. */
  readonly parent: string;
}

/** @throws FleetError conflict, invalid, not-found, unavailable */
export async function putFiles(swaps: Swaps, job: PutJob, signal: AbortSignal): Promise<PutResult> {
  const ownFolder = await swaps.ownFolderAfterRecovery(signal);
  const parent = workParentWithRoom(ownFolder, job);
  const record = swaps.open(ownFolder);
  try {
    const work = addWork(record, newWorkPath(parent));
    // A file must be on the disk before it gets its name.
    const fetchedRoot = await writeAndFlush([work], () => job.fetch(work));
    return await merge(job, { ownFolder, record, parent }, fetchedRoot, signal);
  } finally {
    await swaps.close(record);
  }
}

/** A folder outside the app's reach. One on the data's own mount is best, because renames work. */
function workParentWithRoom(ownFolder: string, job: PutJob): string {
  const { root, folders, projects, bytes } = job;
  const outside = workParentsOutside(ownFolder, root, [root, ...folders.map(realPath)], projects);
  const near = outside.filter((parent) => zoneOf(parent) === zoneOf(root));
  const parents = [...near, ...outside];
  if (parents.length === 0) {
    throw new FleetError("conflict", "the app can write to fleet's own folder: add --to FOLDER");
  }
  const parent = parents.find((parent) => roomAt(parent).usable >= bytes);
  if (parent === undefined) throw noRoom(parents[0]!, bytes);
  return parent;
}

function noRoom(folder: string, needed: number): FleetError {
  const room = roomText({ needed, free: roomAt(folder).usable });
  return new FleetError(
    "invalid",
    `the restore in ${folder} ${room}: make room, name a smaller path, or add --to FOLDER`,
  );
}

/** Between two mounts, the new files and the old ones are copied, and take room once more. */
function checkRoomForCopies(root: string, parent: string, bytes: ChangePlanner["bytes"]): void {
  if (zoneOf(parent) === zoneOf(root)) return;
  const isOneDisk = diskOf(parent) === diskOf(root);
  const inData = bytes.fetched + (isOneDisk ? bytes.present : 0);
  if (roomAt(root).usable < inData) throw noRoom(root, inData);
  if (roomAt(parent).usable < bytes.present) throw noRoom(parent, bytes.present);
}

async function merge(
  job: PutJob,
  { ownFolder, record, parent }: Workplace,
  fetchedRoot: string,
  signal: AbortSignal,
): Promise<PutResult> {
  const { stack, name, root, inner, isProject, isPartial = false, spared = [] } = job;
  const hasTimes = !isProject && !isPartial;
  using fetched = OpenFolder.at(fetchedRoot);
  using present = OpenFolder.at(root);
  const isInUse = await job.isInUse();
  const openFiles = await OpenForWriting.scan();
  const mounted = (await job.writtenMounts()).filter((path) => isInside(path, root))
    .map((path) => relative(root, path));
  const planner = new ChangePlanner({
    stack,
    isInUse,
    hasTimes,
    isPartial,
    openFiles,
    mounted,
    spared,
    signal,
  });
  const changes = await planner.plan(fetched, present, inner.split("/").slice(1));
  checkRoomForCopies(root, parent, planner.bytes);
  if (job.isDryRun) return planner.counts;
  if (!isInUse && await job.isInUse()) {
    throw new FleetError("conflict", `${stack} has started during the restore: try again`);
  }

  let aside: { id: string; tree: string } | undefined;
  const draftName = basename(newWorkPath(dirname(root)));
  const writer = new ChangeWriter({
    openAside() {
      aside ??= planChangedAside(ownFolder, { name, put: { stack, root, isProject } }, parent);
      return OpenFolder.at(aside.tree);
    },
    draftName,
    onDraft: (folder) => noteWork(record, `${root}${folder}/${draftName}`),
    signal,
  });
  const rootFacts = fetched.factsOf(".")!;
  await writeAndFlush([root], async () => {
    await writer.apply({ fetched, present, names: [] }, changes);
    if (inner === "" && hasTimes) present.takeFacts(rootFacts, fetched);
  });
  return {
    ...planner.counts,
    ...(aside && { AsideIn: aside.tree, KeptID: aside.id }),
    ...(isProject && planner.counts.Replaced > 0 && { NeedsDeployment: true }),
  };
}
