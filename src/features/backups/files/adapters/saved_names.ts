/**
 * Lists a snapshot's entries by the bytes of their names, and finds a name as a person has typed
 * it. macOS decomposes `ä` into two characters, and old programs have written it in Latin-1.
 */
import { Buffer, isUtf8 } from "node:buffer";
import { basename, dirname } from "node:path";
import { maybeJson } from "@/src/base/parse_json.ts";
import {
  type BytePath,
  bytePath,
  textPath,
} from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { Line } from "../../restore/adapters/snapshot_listing.ts";
import { byteArgument } from "../../repository/adapters/byte_arguments.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { MAX_CHARS, tooLong } from "../../repository/adapters/restic_output.ts";

/** restic's JSON has this character for each byte that is not UTF-8. */
const LOST = "\ufffd";

const isAscii = (text: string): boolean => Buffer.byteLength(text) === text.length;

/** A name that is not UTF-8 is read as Latin-1. */
export const readableName = (name: BytePath): string =>
  isUtf8(Buffer.from(name, "latin1")) ? textPath(name) : name;

/** Equal for all spellings of a name. */
export const composedName = (name: BytePath): string => readableName(name).normalize();

/** Runs a command of restic, and passes on each line of its output with all its bytes. */
export async function eachByteLine(
  restic: Restic,
  args: readonly string[],
  signal: AbortSignal,
  take: (line: BytePath) => void,
): Promise<void> {
  let rest = "";
  const onBytes = (bytes: Uint8Array): void => {
    const lines = (rest + Buffer.from(bytes).toString("latin1")).split("\n");
    rest = lines.pop()!;
    if (rest.length > MAX_CHARS) throw tooLong();
    for (const line of lines) take(line);
  };
  await restic.command(args, { signal, onBytes });
}

/** Go and JavaScript disagree on the number of lost characters. */
const withoutCount = (path: string): string => path.replace(/\ufffd+/g, LOST);

/** Calls `take` for the `paths`, and for the entries of those that are folders. */
export async function eachEntry(
  restic: Restic,
  { snapshot, paths }: { readonly snapshot: string; readonly paths: readonly BytePath[] },
  signal: AbortSignal,
  take: (path: BytePath, line: Line) => void,
): Promise<void> {
  const args = ["ls", "--no-lock", snapshot, ...paths.map(byteArgument)];
  const unclear = new Map<string, Line[]>();
  const onLine = (text: string): void => {
    const line = maybeJson(text) as Line | undefined;
    if (line?.path === undefined) return;
    if (!line.path.includes(LOST)) return take(bytePath(line.path), line);
    const key = withoutCount(line.path);
    if (!unclear.has(key)) unclear.set(key, []);
    unclear.get(key)!.push(line);
  };
  await restic.command([...args, "--json"], { signal, onLine });
  if (unclear.size === 0) return;

  // The plain list has the bytes, in the same order.
  await eachByteLine(restic, args, signal, (path) => {
    const line = unclear.get(withoutCount(textPath(path)))?.shift();
    if (line) take(path, line);
  });
  // These names also have a line break.
  for (const line of [...unclear.values()].flat()) take(bytePath(line.path!), line);
}

/** The path `inner` below `root`, with each name as the snapshot spells it, if it has the name. */
export async function savedSpelling(
  restic: Restic,
  { snapshot, root, inner }: { snapshot: string; root: string; inner: string },
  signal: AbortSignal,
): Promise<BytePath> {
  let path = bytePath(root);
  for (const typed of inner.split("/").slice(1)) {
    const exact = bytePath(typed);
    const alike = isAscii(typed) ? [] : await namesLike(restic, snapshot, path, typed, signal);
    path += `/${alike.includes(exact) ? exact : alike[0] ?? exact}`;
  }
  return path;
}

async function namesLike(
  restic: Restic,
  snapshot: string,
  folder: BytePath,
  typed: string,
  signal: AbortSignal,
): Promise<BytePath[]> {
  const names: BytePath[] = [];
  await eachEntry(restic, { snapshot, paths: [folder] }, signal, (path) => {
    const name = basename(path);
    if (dirname(path) === folder && composedName(name) === typed.normalize()) names.push(name);
  });
  return names;
}
