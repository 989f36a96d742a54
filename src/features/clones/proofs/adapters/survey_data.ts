/** Finds the databases and dumps in a volume or folder of a proof's clone. */
import { basename, dirname } from "node:path";
import { fileKind } from "@/src/adapters/host/file_kind.ts";
import { bytePath, textPath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { walk } from "@/src/features/volumes/disks/adapters/walk.ts";
import type { ServerKind, SqliteReport, Survey } from "../proof_calls.model.ts";

/** The limit for each kind of file. The files nearest to the top count. */
const MAX_FILES = 100;
/** The limit for the files with a telling name that are remembered during the walk. */
const MAX_CANDIDATES = 20_000;
const SQLITE_NAME = /\.(db|sqlite)3?$/;
const DUMP_NAME = /\.(sql|dump|pgdump|pgsql)(\.(gz|bz2|xz|zst))?$/;
/** Deeper and older files with the name of a dump are rather a part of some program. */
const MAX_DUMP_DEPTH = 3;
const MAX_DUMP_AGE_MS = 8 * 24 * 3_600_000;
/** The size of an archive of nothing, by its ending. */
const EMPTY_ARCHIVE_BYTES: Readonly<Record<string, number>> = { gz: 20, bz2: 14, xz: 32, zst: 13 };

interface FoundFile {
  readonly path: string;
  /** The path below the surveyed folder. */
  readonly relative: string;
  readonly size: number;
}

/** The additional work before the clone's first start. */
export interface DeepSurvey {
  readonly backupMs: number;
  readSqlite(path: string): Promise<SqliteReport>;
}

export async function surveyData(
  { name, folder }: { readonly name: string; readonly folder: string },
  deep: DeepSurvey | undefined,
  signal: AbortSignal,
): Promise<Survey> {
  const { files, hasContent } = await tellingFiles(folder, signal);
  return {
    name,
    isFile: (await Deno.stat(folder)).isFile,
    hasContent,
    servers: files.flatMap((file) => serverOf(file) ?? []).slice(0, MAX_FILES),
    sqliteFiles: await sqliteFilesAmong(files, deep, signal),
    dumps: deep ? await recentDumps(files, deep.backupMs) : [],
  };
}

const depthOf = ({ relative }: FoundFile): number => relative.split("/").length;

/** The files whose names suggest a database or a dump, from the top down. */
async function tellingFiles(
  folder: string,
  signal: AbortSignal,
): Promise<{ files: FoundFile[]; hasContent: boolean }> {
  const files: FoundFile[] = [];
  let hasContent = false;
  await walk([bytePath(folder)], { only: ["-type", "f"], signal }, (entry) => {
    const path = textPath(entry.path);
    const file = { path, relative: path.slice(folder.length + 1), size: entry.size };
    hasContent ||= file.size > 0;
    const isTelling = mayBeSqlite(file) || DUMP_NAME.test(path) || serverOf(file);
    if (isTelling && files.length < MAX_CANDIDATES) files.push(file);
  });
  return { files: files.sort((a, b) => depthOf(a) - depthOf(b)), hasContent };
}

/** A file that is mounted alone can have any name. */
const mayBeSqlite = ({ relative }: FoundFile): boolean =>
  relative === "" || SQLITE_NAME.test(relative);

function serverOf({ relative }: FoundFile): { kind: ServerKind; path: string } | undefined {
  if (`/${relative}`.endsWith("/global/pg_control")) {
    return { kind: "PostgreSQL", path: dirname(dirname(relative)) };
  }
  if (basename(relative) === "ibdata1") return { kind: "MariaDB", path: dirname(relative) };
  return undefined;
}

async function sqliteFilesAmong(
  files: readonly FoundFile[],
  deep: DeepSurvey | undefined,
  signal: AbortSignal,
): Promise<Survey["sqliteFiles"]> {
  const found: Survey["sqliteFiles"][number][] = [];
  for (const { path, relative } of files.filter(mayBeSqlite).slice(0, MAX_FILES)) {
    signal.throwIfAborted();
    // A running app can remove the file, and a name that is not UTF-8 cannot be opened.
    const kind = await fileKind(path).catch(() => undefined);
    if (!kind?.isSqlite) continue;
    found.push({ path: relative, ...deep ? await deep.readSqlite(path) : { state: "unread" } });
  }
  return found;
}

async function recentDumps(
  files: readonly FoundFile[],
  backupMs: number,
): Promise<Survey["dumps"]> {
  const newestByFolder = new Map<string, FoundFile & { readonly changedMs: number }>();
  for (const file of files) {
    if (!DUMP_NAME.test(file.path) || depthOf(file) > MAX_DUMP_DEPTH) continue;
    const info = await Deno.lstat(file.path).catch(() => undefined);
    const changedMs = info?.mtime?.getTime() ?? 0;
    const leastMs = newestByFolder.get(dirname(file.path))?.changedMs ?? backupMs - MAX_DUMP_AGE_MS;
    if (changedMs > leastMs) newestByFolder.set(dirname(file.path), { ...file, changedMs });
  }
  return [...newestByFolder.values()].slice(0, MAX_FILES)
    .map((dump) => ({ path: dump.relative, isEmpty: isEmptyDump(dump) }));
}

function isEmptyDump({ path, size }: FoundFile): boolean {
  const ending = path.slice(path.lastIndexOf(".") + 1);
  // gzip stores the name of the file that it has packed.
  const nameBytes = ending === "gz" ? basename(path).length : 0;
  return size <= (EMPTY_ARCHIVE_BYTES[ending] ?? 0) + nameBytes;
}
