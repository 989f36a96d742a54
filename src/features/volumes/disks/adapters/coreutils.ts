/**
 * Commands for exact copies. Other coreutils than GNU's, such as the Rust ones, lose owners, times
 * and links, or fail at a socket. rsync takes their place, but cannot clone files.
 */
import { isOnPath, machineFamily, missingOf } from "@/src/base/installed.ts";
import { installCommand, PROGRAMS } from "@/src/base/programs.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { hasOldZfs } from "./old_zfs.ts";
import { RSYNC_ATTRIBUTE_FILTERS } from "./location_attributes.ts";

/** The answers of `isGnu`, with at most one entry for each of its three programs. */
const isGnuByProgram = new Map<string, boolean>();

/** Whether this machine's program comes from GNU's coreutils. */
export async function isGnu(program: "cp" | "sync" | "timeout"): Promise<boolean> {
  if (!isGnuByProgram.has(program)) {
    const { stdout } = await new Deno.Command(program, { args: ["--version"] }).output();
    isGnuByProgram.set(program, new TextDecoder().decode(stdout).includes("(GNU coreutils)"));
  }
  return isGnuByProgram.get(program)!;
}

/** GNU's `cp` skips what the file system calls a hole. rsync reads every byte. */
async function cpCopiesExactly(): Promise<boolean> {
  if (hasOldZfs() && isOnPath("rsync")) return false;
  return await isGnu("cp");
}

const cloneOption = (): string => hasOldZfs() ? "--reflink=never" : "--reflink=auto";

export const hasGnuCopies = (): Promise<boolean> => isGnu("cp");

/**
 * Why this machine cannot put moved or copied data in its place; undefined if it can.
 * @param folders where programs are searched
 */
export function copyProblem(
  machine: { readonly hasGnuCopies: boolean },
  folders?: readonly string[],
): string | undefined {
  const missing = missingOf(PROGRAMS.filter(({ name }) => name === "rsync"), folders);
  if (missing.length === 0 || (machine.hasGnuCopies && !hasOldZfs())) return undefined;
  const cause = machine.hasGnuCopies ? "its old ZFS" : "its cp, which is not GNU's,";
  return `${cause} needs rsync for exact copies: ${installCommand(missing, machineFamily())}`;
}

/**
 * Keeps owners, hard links, devices, access lists and attributes. Times are compared to the
 * nanosecond, because a database can change a file many times a second without changing its size.
 */
const EXACT_RSYNC_OPTIONS = [
  "-aHAX",
  ...RSYNC_ATTRIBUTE_FILTERS,
  "--numeric-ids",
  "--modify-window=-1",
];
const RSYNC = ["rsync", ...EXACT_RSYNC_OPTIONS, "--sparse"];
/**
 * A shell script that copies `$1` to `$2`. rsync copies a folder to a new name only if the source
 * ends with a slash. A link must not get that slash, because rsync would follow it.
 */
const RSYNC_SCRIPT = 'end=; [ -L "$1" ] || [ ! -d "$1" ] || end=/; ' +
  `${RSYNC.map(shellWord).join(" ")} -- "$1$end" "$2"`;

/**
 * A command that copies. The caller appends two absolute paths. The second must not exist.
 * The last `sh` after a script is its `$0`, so that the two paths become `$1` and `$2`.
 */
export const copyCommand = async (): Promise<string[]> =>
  await cpCopiesExactly()
    ? ["cp", "-a", "-T", cloneOption(), "--"]
    : ["sh", "-c", RSYNC_SCRIPT, "sh"];

/**
 * A command that moves between file systems. The caller appends two absolute paths. Unlike `mv`,
 * it deletes the original only once the copy is on the disk. It flushes each file by itself,
 * because a flush of the whole disk for each moved file would take too long.
 */
export async function moveCommand(): Promise<string[]> {
  const copy = `${(await copyCommand()).map(shellWord).join(" ")} "$1" "$2"`;
  const flush = 'find "$2" -type f -exec sync {} +';
  const script = `rm -fd -- "$2"
    if ${copy} && ${flush}; then rm -rf -- "$1"; else rm -rf -- "$2"; exit 1; fi`;
  return ["sh", "-ec", script, "sh"];
}

/** A command that copies the relative paths on standard input to the same paths below `root`. */
export async function copyListCommand(root: string): Promise<string[]> {
  if (!await cpCopiesExactly()) {
    return [...RSYNC, "--recursive", "--from0", "--files-from=-", ".", root];
  }
  // A cancellation must reach `cp`, but `xargs` does not pass signals on. GNU's `timeout` does, and
  // the Rust one does not. `setpriv` is the second choice, because old ones lack `--pdeathsig`.
  // `timeout 0` sets no limit. `--pdeathsig` ends `cp` when its parent `xargs` has ended.
  const forAllPaths = await isGnu("timeout")
    ? ["timeout", "0", "xargs", "-0"]
    : ["xargs", "-0", "setpriv", "--pdeathsig", "TERM"];
  return [...forAllPaths, "cp", "-a", "--parents", cloneOption(), "-t", root, "--"];
}
