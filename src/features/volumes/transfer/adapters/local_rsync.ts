/** Copies folders within this node, with rsync. */
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import { FleetError } from "@/src/base/errors.ts";
import { type BytePath, packed } from "../../disks/adapters/byte_paths.ts";
import { EXACT_RSYNC_OPTIONS } from "../../disks/adapters/coreutils.ts";
import { WORK_PATTERNS } from "../../disks/adapters/work_folder_names.ts";

/**
 * rsync's exit code when source files vanished during the copy. This happens if a program is still
 * using the folder.
 */
const VANISHED = 24;
const MAX_ERROR_CHARS = 2_000;
const OPTIONS = [...EXACT_RSYNC_OPTIONS, "--partial"];
/** Copies the entries that are listed on standard input. */
const ONLY_LISTED = [
  "--files-from=-",
  "--from0",
  "--ignore-missing-args",
  "--force",
];

/** What one run of rsync copies. By default it copies the files that differ in size or time. */
export interface Selection {
  /** Compares the contents of files, not only their size and time. */
  readonly checksum?: boolean;
  /** Replaces only these paths, whatever their size and time, and deletes nothing. */
  readonly only?: readonly BytePath[];
  /** Set if the files of `only` were cloned, so that only their properties need an update. */
  readonly isCloned?: boolean;
  /** Copies only the metadata of the folder itself. */
  readonly onlyTop?: boolean;
}

/**
 * Makes `to` an exact copy of another folder of this node. The reading side is confined to
 * `from`, because a container could swap a folder for a link meanwhile.
 * @throws FleetError unavailable
 */
export async function copyFolder(
  from: string,
  to: string,
  copying: Selection & {
    /** Whether to keep sparse files sparse. */
    readonly holes?: boolean;
    readonly signal: AbortSignal;
  },
): Promise<void> {
  const { only, holes, signal } = copying;
  const settings = await Deno.makeTempFile({ prefix: "fleet-rsync-" });
  try {
    await Deno.writeTextFile(settings, daemonSettings());
    const args = [
      ...optionsOf(copying),
      "--whole-file",
      ...(holes ? ["--sparse"] : []),
      "rsync://here/data/",
      `${to}/`,
    ];
    const child = startRsync(args, signal, from, {
      RSYNC_CONNECT_PROG: 'exec rsync --server --daemon --config="$SETTINGS" .',
      SETTINGS: settings,
    });
    if (only) writePathList(child, only);
    const [errorText] = await Promise.all([firstText(child.stderr), firstText(child.stdout)]);
    const { code } = await child.status;
    signal.throwIfAborted();
    if (code !== 0 && code !== VANISHED) throw failure(errorText);
  } finally {
    await Deno.remove(settings);
  }
}

/** Starts rsync without the agent's environment variables, which could name a proxy. */
function startRsync(
  args: readonly string[],
  signal: AbortSignal,
  cwd = "/",
  env: Readonly<Record<string, string>> = {},
): Deno.ChildProcess {
  return new MeasuredCommand("rsync", {
    args: [...args],
    cwd,
    clearEnv: true,
    env: { PATH: Deno.env.get("PATH") ?? "/usr/sbin:/usr/bin:/sbin:/bin", LC_ALL: "C", ...env },
    stdin: args.includes("--from0") ? "piped" : "null",
    stdout: "piped",
    stderr: "piped",
    signal,
  }).spawn();
}

function optionsOf({ checksum, only, isCloned, onlyTop }: Selection): string[] {
  const options = [...OPTIONS];
  if (only) options.push(...ONLY_LISTED);
  else if (onlyTop) options.push("--exclude=*");
  else options.push("--delete");
  if (only && !isCloned) options.push("--ignore-times");
  if (checksum) options.push("--checksum");
  return options;
}

/** Writes the paths for {@link ONLY_LISTED}. If that fails, rsync reports the reason itself. */
function writePathList(child: Deno.ChildProcess, paths: readonly BytePath[]): void {
  ReadableStream.from([packed(paths)]).pipeTo(child.stdin).catch(() => {});
}

/**
 * The configuration of the rsync daemon. It serves its working directory, because the settings
 * cannot express every path. It leaves out the work folders inside the data.
 */
function daemonSettings(): string {
  return [
    "use chroot = yes",
    "uid = 0",
    "gid = 0",
    "read only = yes",
    "list = no",
    "munge symlinks = no",
    "log file = /dev/null",
    "[data]",
    "path = .",
    `exclude = ${WORK_PATTERNS.join(" ")}`,
    "",
  ].join("\n");
}

/** Reads the stream to its end, and returns only the beginning. */
async function firstText(stream: ReadableStream<Uint8Array>): Promise<string> {
  let text = "";
  const decoder = new TextDecoder();
  for await (const bytes of stream) {
    if (text.length < MAX_ERROR_CHARS) text += decoder.decode(bytes, { stream: true });
  }
  return text.slice(0, MAX_ERROR_CHARS);
}

/**
 * Builds an error from rsync's output. Prefers the lines before the final summary, because only
 * those lines name the affected files.
 */
function failure(text: string): FleetError {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  const details = lines.filter((line) => !line.startsWith("rsync error:"));
  const shown = (details.length > 0 ? details : lines).slice(0, 3).join("; ");
  return new FleetError("unavailable", `the copy failed: ${shown || "rsync gave no reason"}`);
}
