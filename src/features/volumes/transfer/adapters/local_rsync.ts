/** Copies and compares folders within this node, with rsync. */
import { takeLines } from "@/src/adapters/host/child_output.ts";
import type { BytePath } from "../../disks/adapters/byte_paths.ts";
import {
  daemonSettings,
  failure,
  firstText,
  ONLY_LISTED,
  OPTIONS,
  optionsOf,
  type Selection,
  startRsync,
  VANISHED,
  writePathList,
} from "./rsync_process.ts";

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

/**
 * Calls `onEqual` for the files that have the same contents and properties in two trees of this
 * node. `only` lists the paths to compare, each with a leading slash. If `first` and `second` are
 * single files, `only` is `[""]`.
 */
export async function equalFiles(
  first: string,
  second: string,
  { only, signal }: { readonly only: readonly BytePath[]; readonly signal: AbortSignal },
  onEqual: (path: BytePath) => void,
): Promise<void> {
  const isFile = only[0] === "";
  const trees = isFile ? [first, second] : [...ONLY_LISTED, `${first}/`, `${second}/`];
  const args = [...OPTIONS, "--no-H", "--dry-run", "--checksum", "-ii", ...trees];
  const child = startRsync(args, signal);
  if (!isFile) writePathList(child, only);
  const compared = takeLines("rsync", child, signal, (line) => {
    const name = unchangedFileIn(line);
    if (name !== undefined) onEqual(isFile ? "" : `/${name}`);
  });
  await Promise.all([firstText(child.stderr), compared]);
}

/** The name in a line of rsync's itemized output, if the line is about a file without changes. */
function unchangedFileIn(line: string): string | undefined {
  const escaped = /^\.f {10}(.*)$/s.exec(line)?.[1];
  // rsync prints an unusual byte as `\#` and three octal digits.
  return escaped?.replace(
    /\\#([0-7]{3})/g,
    (_, code: string) => String.fromCharCode(parseInt(code, 8)),
  );
}
