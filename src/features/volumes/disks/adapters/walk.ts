/**
 * Lists the files below some paths by running `find`, which is fast and can handle names that are
 * not UTF-8. It skips work folders.
 */
import { Buffer } from "node:buffer";
import { basename } from "node:path";
import { isWorkName, WORK_PATTERNS } from "./work_folder_names.ts";
import { type BytePath, packed } from "./byte_paths.ts";
import { killedError } from "@/src/adapters/host/child_output.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";

export interface Entry {
  readonly path: BytePath;
  /** find's letter: `d` for a folder, `f` for a plain file. */
  readonly type: string;
  /** `DEVICE:INODE` */
  readonly id: string;
  /** In seconds, with all digits. */
  readonly ctime: string;
  readonly size: number;
  readonly diskBytes: number;
  /** The number of hard links; 1 for a folder. */
  readonly names: number;
}

interface WalkOptions {
  readonly maxDepth?: number;
  /** Tests of find that an entry must pass. */
  readonly only?: readonly string[];
  /** Runs after each batch of entries, also after the last. The walk waits for it. */
  readonly afterBatch?: () => Promise<void>;
  readonly signal: AbortSignal;
}

/** The tests by which find recognizes a work folder. The first one quickly rules out most names. */
export const IS_WORK: readonly string[] = ["-name", ".*", "(", "-false"]
  .concat(WORK_PATTERNS.flatMap((pattern) => ["-o", "-name", pattern]), ")");

/**
 * Calls `onEntry` for these absolute paths and all below them, except fleet's work folders. Follows
 * no links. Returns false if entries could not be read. An entry that is gone is no failure.
 */
export async function walk(
  paths: readonly BytePath[],
  { maxDepth, only = [], afterBatch, signal }: WalkOptions,
  onEntry: (entry: Entry) => void,
): Promise<boolean> {
  // A line has the type, device and inode, ctime, size, blocks of 512 bytes, hard links and path.
  const print = [...only, "-printf", "%y %D:%i %C@ %s %b %n %p\\0"];
  const depth = maxDepth === undefined ? [] : ["-maxdepth", `${maxDepth}`];
  const pruned = [...depth, ...IS_WORK, "-prune", "-o", ...print];
  // If the caller names a work folder, the given paths get a run of their own, without pruning.
  const runs = paths.some((path) => isWorkName(basename(path)))
    ? [["-maxdepth", "0", ...print], ["-mindepth", "1", ...pruned]]
    : [pruned];
  let isComplete = true;
  for (const expression of runs) {
    const onLine = (line: string): void => {
      const [type = "", id = "", ctime = "", size, blocks, names] = line.split(" ", 6);
      onEntry({
        // The path is absolute, and no field before it has a slash.
        path: line.slice(line.indexOf("/")),
        type,
        id,
        ctime,
        size: Number(size),
        diskBytes: 512 * Number(blocks),
        names: type === "d" ? 1 : Number(names),
      });
    };
    const errorCount = await find(paths, expression, signal, onLine, afterBatch);
    isComplete &&= errorCount === 0;
  }
  return isComplete;
}

/** xargs exits with this code if find has reported an error. */
const FIND_FAILED = 123;
const IS_GONE = /: (No such file or directory|Not a directory|No such process)$/;

/**
 * Runs find, whose `expression` ends each line with a zero byte. Returns the number of errors.
 * @throws FleetError unavailable if find was killed
 */
export async function find(
  paths: readonly BytePath[],
  expression: readonly string[],
  signal: AbortSignal,
  onLine: (line: string) => void,
  afterBatch?: () => Promise<void>,
): Promise<number> {
  signal.throwIfAborted();
  if (paths.length === 0) return 0;
  const words = expression.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
  // Only standard input can carry paths that are not UTF-8.
  const child = new MeasuredCommand("xargs", {
    args: ["-0", "sh", "-c", `exec find "$@" ${words}`, "sh"],
    env: { LC_ALL: "C" },
    stdin: "piped",
    stdout: "piped",
    stderr: "piped",
    signal,
  }).spawn();
  ReadableStream.from([packed(paths)]).pipeTo(child.stdin).catch(() => {});
  let errorCount = 0;
  const [{ code }] = await Promise.all([
    child.status,
    eachLine(child.stdout, "\0", signal, onLine, afterBatch),
    eachLine(child.stderr, "\n", signal, (line) => {
      if (!IS_GONE.test(line)) errorCount++;
    }),
  ]);
  signal.throwIfAborted();
  if (code !== 0 && code !== FIND_FAILED) throw killedError("find");
  return errorCount;
}

/** Decodes each line by itself, because a slice of a longer string keeps all of it in memory. */
function eachLine(
  stream: ReadableStream<Uint8Array>,
  ending: string,
  signal: AbortSignal,
  onLine: (line: string) => void,
  afterBatch?: () => Promise<void>,
): Promise<void> {
  let rest = Buffer.alloc(0);
  const write = (chunk: Uint8Array) => {
    const bytes = Buffer.concat([rest, chunk]);
    const text = bytes.toString("latin1");
    let start = 0;
    let end = text.indexOf(ending);
    while (end >= 0) {
      onLine(bytes.toString("latin1", start, end));
      start = end + 1;
      end = text.indexOf(ending, start);
    }
    rest = bytes.subarray(start);
    return afterBatch?.();
  };
  return stream.pipeTo(new WritableStream({ write }), { signal });
}

/** Escapes a path, so that as a pattern it matches only itself. */
export const literal = (path: string): string => path.replace(/[\\*?[\]]/g, "\\$&");
