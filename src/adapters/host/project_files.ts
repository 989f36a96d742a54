import { FleetError } from "../../base/errors.ts";
import type { FoundPath } from "../../core/stack/project_files/project_paths.ts";
import {
  CHECKOUT_FILE,
  MAX_PACKED_DEPTH,
  MAX_PACKED_ENTRIES,
  MAX_PACKED_MIB,
  MIB,
  pack,
  type PackedEntry,
  REPLACED_FOLDER,
} from "../../model/project_files/packed_files.ts";

const PLACEHOLDER = /(^|\/)\.(gitkeep|keep|gitignore|DS_Store)$/;
/** Files of PostgreSQL, MySQL, MongoDB, Redis, LevelDB and SQLite's log. */
const DATABASE_FILE = /(^|\/)(PG_VERSION|ibdata1|WiredTiger|MANIFEST-\d+)$|\.(rdb|aof)$|-wal$/;
const SQLITE = "SQLite format 3";

interface Listed {
  readonly path: string;
  readonly info: Deno.FileInfo;
  /** Set for a folder that only the archive has. Its `info` is that of the folder around it. */
  readonly isMissing?: boolean;
}

/** The disks of a NAS can take 15 s to wake up. */
const STAT_MS = 20_000;

/** The overdue calls by their paths. Each holds a thread, so a regular check must not add more. */
const unanswered = new Map<string, Promise<Deno.FileInfo>>();

/** @throws FleetError timeout if the path is on a mount that hangs; what `Deno.stat` throws */
export async function statInTime(path: string): Promise<Deno.FileInfo> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const text = `the mount with ${path} does not answer: check its server`;
  const stat = unanswered.get(path) ?? Deno.stat(path);
  const giveUp = (): void => {
    if (!unanswered.has(path)) stat.finally(() => unanswered.delete(path)).catch(() => {});
    unanswered.set(path, stat);
    reject(new FleetError("timeout", text));
  };
  // The first `setTimeout` of a process loads Node's modules, which slows a short command.
  const overdue = AbortSignal.timeout(STAT_MS);
  overdue.addEventListener("abort", giveUp);
  return await Promise.race([stat, late])
    .finally(() => overdue.removeEventListener("abort", giveUp));
}

/** A link to a file has none, because the folders above its target may be what protects it. */
export async function accessOf(
  path: string,
): Promise<{ Mode: number; Uid: number; Gid: number } | undefined> {
  const info = await statInTime(path).catch(() => undefined);
  if (!info || !info.isDirectory && !(await Deno.lstat(path)).isFile) return undefined;
  return { Mode: info.mode! & 0o777, Uid: info.uid!, Gid: info.gid! };
}

/**
 * Examines a file or folder, and packs it with `read` if that is given. Links inside a folder stay
 * links, as in a bind mount, so nothing outside the folder is read.
 * @param hollow the relative paths of folders that are packed as empty ones, even if they are missing
 * @throws FleetError from `read`
 */
export async function examinePath(
  root: string,
  read?: (path: string) => Promise<Uint8Array>,
  hollow: readonly string[] = [],
): Promise<FoundPath> {
  const stuck = (obstacle: string): FoundPath => ({ state: "filled", obstacle });
  const listed: Listed[] = [];
  try {
    const info = await statInTime(root);
    if (!read) return { state: "filled" };
    let size = 0;
    for (const one of walk(root, { path: "", info }, hollow)) {
      const { isFile, isDirectory, isSymlink } = one.info;
      if (!isFile && !isDirectory && !isSymlink) return stuck("has a socket, pipe or device");
      if (isFile) size += one.info.size;
      if (size > MAX_PACKED_MIB * MIB) return stuck(`has more than ${MAX_PACKED_MIB} MiB`);
      if (one.path.split("/").length > MAX_PACKED_DEPTH) {
        return stuck(`has more than ${MAX_PACKED_DEPTH} levels of folders`);
      }
      if (listed.push(one) > MAX_PACKED_ENTRIES) {
        return stuck(`has more than ${MAX_PACKED_ENTRIES} files`);
      }
    }
    const entries: PackedEntry[] = [];
    for (const one of listed) entries.push(await entryOf(root, one, read));
    const isEmpty = entries.every(({ kind, path }) => kind === "folder" || PLACEHOLDER.test(path));
    return {
      state: isEmpty ? "empty" : "filled",
      packed: pack(entries).toBase64(),
      hasDatabase: entries.some(isDatabase),
      changedAtMs: Math.max(0, ...listed.map(({ info }) => lastChangeMs(info))),
    };
  } catch (error) {
    if (error instanceof FleetError) throw error;
    const isMissing = error instanceof Deno.errors.NotFound && listed.length === 0;
    return isMissing ? { state: "missing" } : stuck("is not readable");
  }
}

/**
 * Unlike mtime, ctime shows a file that was copied with its old date. But Deno gives it in whole
 * seconds, so an mtime in the same second is more exact.
 */
function lastChangeMs({ ctime, mtime }: Deno.FileInfo): number {
  const [changedMs, writtenMs] = [Number(ctime ?? mtime), Number(mtime)];
  return writtenMs > changedMs && writtenMs < changedMs + 1_000 ? writtenMs : changedMs;
}

function* walk(root: string, one: Listed, hollow: readonly string[]): Generator<Listed, undefined> {
  yield one;
  if (!one.info.isDirectory || hollow.includes(one.path)) return;
  const prefix = one.path === "" ? "" : `${one.path}/`;
  const present = one.isMissing ? [] : namesToPack(`${root}/${one.path}`);
  const needed = hollow.filter((path) => path.startsWith(prefix))
    .map((path) => path.slice(prefix.length).split("/")[0]!);
  for (const name of [...new Set([...present, ...needed])].sort()) {
    const path = prefix + name;
    const inner = present.includes(name)
      ? { path, info: Deno.lstatSync(`${root}/${path}`) }
      : { path, info: one.info, isMissing: true };
    yield* walk(root, inner, hollow);
  }
}

function namesToPack(folder: string): string[] {
  return Iterator.from(Deno.readDirSync(folder)).map(({ name }) => name)
    .filter((name) => ![".git", CHECKOUT_FILE, REPLACED_FOLDER].includes(name))
    .take(MAX_PACKED_ENTRIES)
    .toArray();
}

async function entryOf(
  root: string,
  { path, info }: Listed,
  read: (path: string) => Promise<Uint8Array>,
): Promise<PackedEntry> {
  const whole = path === "" ? root : `${root}/${path}`;
  const mode = Deno.build.os === "windows" ? 0o755 : info.mode! & 0o777;
  const common = { path, mode, uid: info.uid ?? 0, gid: info.gid ?? 0 };
  if (info.isDirectory) return { ...common, kind: "folder", bytes: new Uint8Array() };
  if (info.isFile) return { ...common, kind: "file", bytes: await read(whole) };
  return { ...common, kind: "link", bytes: new TextEncoder().encode(await Deno.readLink(whole)) };
}

const isDatabase = ({ path, bytes }: PackedEntry): boolean =>
  DATABASE_FILE.test(path) || String.fromCharCode(...bytes.subarray(0, SQLITE.length)) === SQLITE;
