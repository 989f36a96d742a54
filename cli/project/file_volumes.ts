/** Says which volumes the compose file in this folder calls its own, and which external. */
import { nameOf } from "@/src/core/stack/naming.ts";
import { NO_NEEDS } from "@/src/core/stack/load/unread_files.ts";
import type { KeptData } from "@/src/features/stacks/data/kept_data.model.ts";
import { readCompose } from "@/src/features/stacks/read/client/read_compose.ts";
import type { VerbContext } from "../verb.ts";
import { composeFlags, type ProjectFlags } from "./project_flags.ts";

interface FileVolumes {
  readonly own: readonly string[];
  readonly external: readonly string[];
}

/** The files may have changed since the last deployment. Undefined if there are none. */
export async function volumesOfFile(
  context: VerbContext,
  stack: string,
  flags: ProjectFlags,
): Promise<FileVolumes | undefined> {
  const read = await readCompose({ ...context, warn: () => {} }, {
    ...composeFlags(flags),
    needs: NO_NEEDS,
  }, { stack }).catch((error) => {
    // With -p, the command needs no files.
    if (flags.projectName === undefined || flags.file) throw error;
  });
  if (!read) return undefined;
  const namesOf = (isExternal: boolean) =>
    Object.entries(read.file.volumes).filter(([, entry]) => Boolean(entry?.external) === isExternal)
      .map(([key, entry]) => nameOf(stack, key, entry));
  return { own: namesOf(false), external: namesOf(true) };
}

/** A removed stack's anonymous volumes, and the named ones of its file. `only` limits the latter. */
export function ownAmong(used: readonly KeptData[], file: FileVolumes, only = file.own): string[] {
  return used.filter(({ Name, IsAnonymous }) => IsAnonymous || only.includes(Name))
    .map(({ Name }) => Name);
}
