/**
 * Folds the logs in frozen containers into the SQLite files that they mount alone. The reasons are in
 * `src/adapters/lone_sqlite/DESIGN.md`.
 */
import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { fileKind } from "@/src/adapters/host/file_kind.ts";
import { type Logs, tryFold } from "@/src/adapters/lone_sqlite/fold_logs.ts";
import { LockedFile } from "@/src/adapters/lone_sqlite/locked_file.ts";
import type { LoneMount } from "@/src/adapters/lone_sqlite/lone_mounts.ts";
import { readCommits } from "@/src/adapters/lone_sqlite/write_ahead_log.ts";
import { FleetError } from "@/src/base/errors.ts";
import { resolvePath } from "../../disks/adapters/mounts.ts";
import { OPEN } from "../../disks/adapters/libc.ts";

const ENDINGS = ["-wal", "-shm", "-journal"] as const;

export interface RunningMount extends LoneMount {
  /** The container's first process. */
  readonly pid: number;
}

/** The containers were frozen in the middle of a transaction. Another freeze can succeed. */
export class BusyDatabaseError extends Error {}

/**
 * @param signal must abort at the thaw
 * @throws BusyDatabaseError with the file as its message; FleetError conflict
 */
export async function foldFrozenLogs(
  mounts: readonly RunningMount[],
  signal: AbortSignal,
): Promise<void> {
  for (const [file, ofFile] of Map.groupBy(mounts, (mount) => mount.file)) {
    await using files = new AsyncDisposableStack();
    const database = files.use(await LockedFile.open(file));
    // Containers can share the folder with the logs.
    const byIdentity = new Map<string, Logs>();
    for (const mount of ofFile) {
      const logs = await openLogs(mount, database, files);
      const log = logs["-wal"] ?? logs["-journal"];
      if (log) byIdentity.set(identityOf(await log.stat()), logs);
    }
    const allLogs = [...byIdentity.values()];
    if (allLogs.length > 1) await checkOneLog(file, allLogs);
    for (const logs of allLogs) {
      if (!await tryFold(database, logs, signal)) throw new BusyDatabaseError(file);
    }
  }
}

const identityOf = ({ dev, ino }: Pick<Deno.FileInfo, "dev" | "ino">): string => `${dev} ${ino}`;

/** Opens the files beside the database in a container. `files` closes them. */
async function openLogs(
  { file, pid, target }: RunningMount,
  database: LockedFile,
  files: AsyncDisposableStack,
): Promise<Logs> {
  const root = `/proc/${pid}/root`;
  const { path } = await resolvePath(target, [], undefined, root).catch(() => ({ path: target }));
  await using folder = await open(root + dirname(path), OPEN.DIRECTORY).catch(() => undefined);
  const inFolder = `/proc/self/fd/${folder?.fd}/${basename(path)}`;
  // The container chooses its links, so only the mounted file proves that the folder is right.
  const seen = await Deno.lstat(inFolder).catch(() => undefined);
  if (!seen || identityOf(seen) !== identityOf(await database.stat())) {
    if ((await fileKind(file)).hasLog) throw outOfReach(file);
    return {};
  }
  const logs: Record<string, LockedFile> = {};
  for (const ending of ENDINGS) {
    const log = await openRegular(inFolder + ending);
    if (log) logs[ending] = files.use(log);
  }
  return logs;
}

/** Opens no link, pipe or device. */
async function openRegular(path: string): Promise<LockedFile | undefined> {
  if (!(await Deno.lstat(path).catch(unlessMissing))?.isFile) return undefined;
  return await LockedFile.open(path, constants.O_NOFOLLOW | constants.O_NONBLOCK);
}

function unlessMissing(error: unknown): undefined {
  if (error instanceof Deno.errors.NotFound) return undefined;
  throw error;
}

/** Two logs of one database contradict each other, and their pages must not be mixed. */
async function checkOneLog(file: string, allLogs: readonly Logs[]): Promise<void> {
  let written = 0;
  for (const { "-wal": log } of allLogs) {
    if (log && await readCommits(log)) written++;
  }
  if (written <= 1) return;
  throw new FleetError(
    "conflict",
    `several containers write to ${file}, each with its own SQLite log: mount the file's folder in all of them`,
  );
}

const outOfReach = (file: string): FleetError =>
  new FleetError(
    "conflict",
    `the SQLite log of ${file} is out of reach in its container: restart the service, or mount the file's folder`,
  );
