/**
 * Examines a folder whose disk or network share may not be mounted. `../core/late_mounts.ts`
 * decides from these facts whether a task must wait for the mount.
 */
import { matchesGlob } from "node:path";
import { textOrEmpty } from "@/src/adapters/host/maybe_file.ts";
import { cleanPath, isInside } from "@/src/model/data/task_data.ts";
import type { DataTraits } from "@/src/model/data/volume.ts";
import { localMark } from "../core/data_refusals.ts";
import type { MissingMounts, Remains } from "../core/late_mounts.ts";
import { traitsOf } from "../../inventory/adapters/data_traits.ts";
import { isDataEntry } from "../../disks/adapters/folders.ts";
import {
  hasServer,
  readMounts,
  resolvePath,
  unescapePath,
  withMountTimeout,
} from "../../disks/adapters/mounts.ts";

/**
 * While a disk is not mounted, Docker can create a few empty folders below its mount point. A tree
 * with more folders than this counts as having files.
 */
const MAX_FOLDERS = 200;

/** The folder's real path, and the mounts that hold it now. The folder need not exist. */
export async function traitsOfFolder(folder: string): Promise<DataTraits> {
  const known = readMounts();
  const { path } = await resolvePath(folder, known, hasServer);
  // Resolving the path may have made an automounter mount the disk, which outdates the list.
  const hasAutomounter = known.some(({ type }) => type === "autofs");
  return traitsOf(path, hasAutomounter ? readMounts() : known);
}

/** What is left of the folder `path` while nothing is mounted at `point`. */
export function remainsOf(path: string, point: string, fstab = "/etc/fstab"): Promise<Remains> {
  return withMountTimeout(path, async () => ({
    changedMs: await lastChangeMs(path),
    hasMountPoint: await isThere(point),
    isInFstab: bootLines(textOrEmpty(fstab)).some((line) => line.point === point),
    isMarked: await isThere(localMark(path)) || await isThere(localMark(point)),
  }));
}

/** The mounts of `/etc/fstab` that hold the path, and that the machine lacks. */
export function missingBootMounts(path: string, fstab = "/etc/fstab"): MissingMounts {
  const lines = bootLines(textOrEmpty(fstab));
  const around = lines.filter(({ point }) => isInside(`${path}/`, point));
  if (around.length === 0) return { around: [], ofPool: [] };
  const branches = around.flatMap(branchesOf);
  const ofPool = lines.filter(({ point }) => branches.some((branch) => mayHold(point, branch)));
  const mounted = readMounts().map((mount) => mount.path);
  const missing = (wanted: readonly FstabLine[]): string[] =>
    wanted.map(({ point }) => point).filter((point) => !mounted.includes(point));
  return { around: missing(around), ofPool: missing(ofPool) };
}

/** The folders of a mergerfs pool, from a source such as `/mnt/ssd=RW:/mnt/disk*`. */
function branchesOf({ source, type }: FstabLine): string[] {
  if (!type.endsWith("mergerfs")) return [];
  return source.split(":").map((branch) => cleanPath(branch.replace(/=.*/, "")));
}

/** Whether a folder that fits the pattern `branch` lies at or below the mount point. */
function mayHold(point: string, branch: string): boolean {
  const start = branch.split("/").slice(0, point.split("/").length).join("/");
  return matchesGlob(point, start);
}

const isThere = (path: string): Promise<boolean> => Deno.lstat(path).then(() => true, () => false);

/** What the text of `/etc/fstab` mounts at every boot. */
function bootLines(fstab: string): FstabLine[] {
  return fstab.split("\n").map(parseFstabLine).filter(isMountedAtBoot);
}

interface FstabLine {
  readonly source: string;
  readonly point: string;
  readonly type: string;
  readonly options: readonly string[];
}

/** Parses a line such as `/dev/sdb1 /mnt/disk ext4 defaults,noauto 0 2`. */
function parseFstabLine(line: string): FstabLine {
  const [source = "", point = "", type = "", options = ""] = line.trim().split(/\s+/);
  return {
    source: unescapePath(source),
    point: cleanPath(unescapePath(point)),
    type,
    options: options.split(","),
  };
}

function isMountedAtBoot({ source, options }: FstabLine): boolean {
  const isComment = source.startsWith("#");
  return !isComment && !options.includes("noauto");
}

/**
 * The later of the ctimes of `top` and of its first file; undefined without a file. A ctime shows
 * when files were copied here, because a copy can keep only the mtime.
 */
async function lastChangeMs(top: string): Promise<number | undefined> {
  const info = await Deno.lstat(top).catch(() => undefined);
  if (!info) return undefined;
  const file = info.isDirectory ? await firstFile(top) : top;
  if (file === undefined) return undefined;
  const fileInfo = await Deno.lstat(file).catch(() => info);
  return Math.max(info.ctime?.getTime() ?? 0, fileInfo.ctime?.getTime() ?? 0);
}

/**
 * The path of some file below `top`, or undefined if there are only empty folders. The search is
 * breadth first: the loop also visits the folders that it appends.
 */
async function firstFile(top: string): Promise<string | undefined> {
  const folders = [top];
  for (const folder of folders) {
    try {
      for await (const { name, isDirectory } of Deno.readDir(folder)) {
        if (!isDataEntry(name)) continue;
        if (!isDirectory || folders.length === MAX_FOLDERS) return `${folder}/${name}`;
        folders.push(`${folder}/${name}`);
      }
    } catch { /* An automounter that cannot mount its share refuses the folder. */ }
  }
  return undefined;
}
