/** What all commands with `--to FOLDER` do around a download. */
import { FleetError } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import { SQLITE_ENDINGS } from "@/src/features/backups/files/backup_files.model.ts";
import type { VerbContext } from "./verb.ts";

export const targetFolder = ({ env }: VerbContext, to: string): string =>
  absolutePath(to, { folder: env.cwd(), home: env.variable("HOME") ?? "/root" });

/** @throws FleetError conflict if the folder has an entry that is in the way of `name` */
export async function checkNameIsFree(
  { env }: VerbContext,
  folder: string,
  { name, mayBeFile }: { readonly name: string; readonly mayBeFile: boolean },
): Promise<void> {
  // SQLite would apply a log that is already there to the saved database, and so damage it.
  const logs = mayBeFile ? SQLITE_ENDINGS.map((ending) => name + ending) : [];
  for (const entry of [name, ...logs]) {
    if (!await env.exists(`${folder}/${entry}`)) continue;
    const text = `${folder}/${entry} exists: choose another folder for --to`;
    throw new FleetError("conflict", printableLine(text));
  }
}

/** Ctrl-C must end a download in order, so that its unfinished files are deleted. */
export async function downloading<T>(
  { env }: VerbContext,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const stop = new AbortController();
  const unlisten = env.onInterrupt(() => stop.abort(new FleetError("canceled", "interrupted")));
  try {
    return await work(stop.signal);
  } finally {
    unlisten();
  }
}
