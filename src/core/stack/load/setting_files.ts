/**
 * Reads the label files and seccomp profiles that a service names, while its compose file is
 * loaded.
 */
import type { Cursor } from "../yaml/cursor.ts";
import { parseDotEnv } from "../variables/env_file.ts";
import type { Lookup } from "../variables/interpolate.ts";
import type { ServiceEntry } from "../stack_file.ts";

/** Every task stores a copy of its profile. Docker's default one has about 10,000 characters. */
const MAX_PROFILE_CHARS = 64 * 1024;

/** Reads the file that a service names at the key `at`. Undefined if it cannot be read. */
export type ReadOwnFile = (
  at: Cursor,
  path: string,
  isRequired?: boolean,
) => Promise<string | undefined>;

/**
 * Replaces `label_file` and the paths of seccomp profiles with their contents, so that neither the
 * nodes nor the stack's stored compose file need those files. `at` is the service's key.
 * @throws FleetError invalid
 */
export async function withSettingFiles(
  at: Cursor,
  { label_file: paths = [], ...entry }: ServiceEntry,
  lookup: Lookup,
  read: ReadOwnFile,
): Promise<ServiceEntry> {
  // The service's own labels win, and then those of later files.
  for (const path of paths.toReversed()) {
    const pairs = parseDotEnv(path, await read(at.child("label_file"), path) ?? "", lookup);
    entry.labels = { ...Object.fromEntries(pairs), ...entry.labels };
  }
  if (!entry.security_opt) return entry;
  const options: string[] = [];
  for (const option of entry.security_opt) {
    const inlined = await withInlineProfile(at.child("security_opt"), option, read);
    if (inlined !== undefined) options.push(inlined);
  }
  return { ...entry, security_opt: options };
}

/** Turns `seccomp=PATH` into `seccomp=JSON`. Undefined if the file cannot be read. */
async function withInlineProfile(
  at: Cursor,
  option: string,
  read: ReadOwnFile,
): Promise<string | undefined> {
  const source = /^seccomp=(?!unconfined$|builtin$)([^]+)/.exec(option)?.[1];
  if (source === undefined) return option;
  const text = source.startsWith("{") ? source : await read(at, source);
  return text === undefined ? undefined : `seccomp=${compactProfile(at, text)}`;
}

function compactProfile(at: Cursor, text: string): string {
  if (!isProfile(text)) at.fail("a seccomp profile must be a JSON object with a defaultAction");
  // Removes the spaces outside strings. Writing the parsed value instead would round the 64-bit
  // arguments of system calls.
  const compact = text.replace(/("(?:[^"\\]|\\.)*")|\s+/g, "$1");
  if (compact.length <= MAX_PROFILE_CHARS) return compact;
  return at.fail(`a seccomp profile has at most ${MAX_PROFILE_CHARS} characters: join its rules`);
}

function isProfile(text: string): boolean {
  try {
    return typeof JSON.parse(text).defaultAction === "string";
  } catch {
    return false;
  }
}
