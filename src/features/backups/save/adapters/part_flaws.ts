/**
 * Finds the parts of this node that a backup cannot save. The leader asks before each attempt, so
 * that one broken disk does not cost an app its whole backup.
 */
import { abortable } from "@/src/base/abortable.ts";
import { kindOf, messageOf } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { hasEntries } from "@/src/features/volumes/disks/adapters/folders.ts";
import type { LocalData } from "@/src/features/volumes/inventory/adapters/local_data.ts";

/** The limit for a local disk that hangs. A silent network mount is detected sooner, after 20 s. */
const EXAMINE_MS = 45_000;

export interface PartFlaw {
  readonly name: string;
  readonly problem: string;
}

interface Ports {
  readonly data: Pick<LocalData, "find">;
  /** Throws if the data must not be saved, for example because its disk is not mounted. */
  checkSource(names: readonly string[], signal: AbortSignal): Promise<void>;
}

/**
 * Returns those of `names` that cannot be saved, each with the reason.
 * @throws FleetError unavailable if the engine does not answer, which is no flaw of a part
 */
export async function partFlaws(
  ports: Ports,
  names: readonly string[],
  signal: AbortSignal,
): Promise<PartFlaw[]> {
  // Each examination lists all containers, so all names are first examined together.
  if (await problemOf(ports, names, signal) === undefined) return [];
  const flaws = await Promise.all(names.map(async (name) => {
    const problem = await problemOf(ports, [name], signal);
    return problem === undefined ? [] : [{ name, problem }];
  }));
  return flaws.flat();
}

/** Why the data with these names cannot be saved. Undefined if all of it can. */
async function problemOf(
  ports: Ports,
  names: readonly string[],
  caller: AbortSignal,
): Promise<string | undefined> {
  const timeout = AbortSignal.timeout(EXAMINE_MS);
  const signal = AbortSignal.any([caller, timeout]);
  try {
    await abortable(examine(ports, names, signal), signal);
    return undefined;
  } catch (error) {
    caller.throwIfAborted();
    if (timeout.aborted) return `${dataTitle(names[0]!)} does not answer: check its disk`;
    if (kindOf(error) === "unavailable") throw error;
    return messageOf(error);
  }
}

async function examine(ports: Ports, names: readonly string[], signal: AbortSignal): Promise<void> {
  await ports.checkSource(names, signal);
  for (const name of names) {
    const { folder } = await ports.data.find(name, signal);
    // The answer does not matter: the call throws if the folder cannot be read.
    if ((await Deno.stat(folder)).isDirectory) await hasEntries(folder);
  }
}
