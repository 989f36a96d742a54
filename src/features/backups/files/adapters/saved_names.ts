/**
 * Lists a snapshot's entries by the bytes of their names, and finds a name as a person has typed
 * it. macOS decomposes `ä` into two characters.
 */
import { Buffer, isUtf8 } from "node:buffer";
import { basename, dirname } from "node:path";
import { maybeJson } from "@/src/base/parse_json.ts";
import { escapedBytes, unescapedBytes } from "@/src/base/typable_path.ts";
import {
  type BytePath,
  bytePath,
  textPath,
} from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import type { Line } from "../../restore/adapters/listed_entry.ts";
import { byteArgument } from "../../repository/adapters/byte_arguments.ts";
import type { Restic } from "../../repository/adapters/restic.ts";
import { exactPaths, hasLostBytes } from "../../repository/adapters/exact_paths.ts";

const isAscii = (text: string): boolean => Buffer.byteLength(text) === text.length;

/** A name that is not UTF-8 is spelled with escapes, as in `M\xe4rz`. */
export const readableName = (name: BytePath): string =>
  isUtf8(Buffer.from(name, "latin1")) ? textPath(name) : escapedBytes(name);

/** Equal for all spellings of a name. */
export const composedName = (name: BytePath): string => readableName(name).normalize();

/**
 * Calls `take` for the `paths`, and for the entries of those that are folders. Paths that are not
 * UTF-8 come last.
 */
export async function eachEntry(
  restic: Restic,
  { snapshot, paths }: { readonly snapshot: string; readonly paths: readonly BytePath[] },
  signal: AbortSignal,
  take: (path: BytePath, line: Line) => void,
): Promise<void> {
  const args = ["ls", "--no-lock", snapshot, ...paths.map(byteArgument)];
  const unclear: Line[] = [];
  const onLine = (text: string): void => {
    const line = maybeJson(text) as Line | undefined;
    if (line?.path === undefined) return;
    if (hasLostBytes(line.path)) unclear.push(line);
    else take(bytePath(line.path), line);
  };
  await restic.command([...args, "--json"], { signal, onLine });
  const exact = await exactPaths(restic, args, unclear.map((line) => line.path!), signal);
  for (const [index, line] of unclear.entries()) take(exact[index]!, line);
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
    const hasOneSpelling = isAscii(typed) && unescapedBytes(typed) === exact;
    const alike = hasOneSpelling ? [] : await namesLike(restic, snapshot, path, typed, signal);
    // The closest spelling wins.
    const closest = [exact, unescapedBytes(typed)].find((name) => alike.includes(name));
    path += `/${closest ?? alike[0] ?? exact}`;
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
  const unescaped = unescapedBytes(typed);
  await eachEntry(restic, { snapshot, paths: [folder] }, signal, (path) => {
    const name = basename(path);
    const isAlike = composedName(name) === typed.normalize() || name === unescaped;
    if (dirname(path) === folder && isAlike) names.push(name);
  });
  return names;
}
