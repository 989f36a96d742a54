/** What a node decides before a task starts: is the data here the data that the task must find? */
import { waitsForUnheard } from "../../../core/data/unheard.ts";
import { generationOf } from "../../../model/data_records.ts";
import type { DataRecord, Home } from "../../../model/data_records.ts";
import { dataTitle } from "../../../model/task_data.ts";
import type { DataFlaw, NodeData } from "../../../model/volume.ts";
import type { Wait } from "../../../model/wait.ts";

/** What the node itself has seen of one generation of some data. The leader learns it later. */
export interface Seen {
  readonly generation: string;
  readonly birth?: string;
  readonly isFilled: boolean;
  /** Its tasks have emptied it or left it empty before, as they do with a spool. */
  readonly isSpool?: true;
}

export const seenOf = ({ Users }: Home, seen: Seen | undefined): Seen | undefined =>
  seen?.generation === generationOf(Users) ? seen : undefined;

/** Whether any look at the data could find a flaw. */
export const isKnown = (own: Home, seen: Seen | undefined): boolean =>
  !!(seen?.birth ?? own.Birth) || !!own.Filled || !!seen?.isFilled;

/** Data that is empty while a task runs on it has no flaw, because programs also empty folders. */
export function flawOf(
  own: Home,
  seen: Seen | undefined,
  found: NodeData | undefined,
  isUsed: boolean,
): DataFlaw | undefined {
  if (!found) return isKnown(own, seen) ? "missing" : undefined;
  if (found.isShared) return undefined;
  const birth = seen?.birth ?? own.Birth;
  const isOther = !!birth && !!found.birth && birth !== found.birth;
  if (found.isEmpty) return isOther || (seen?.isFilled && !isUsed) ? "missing" : undefined;
  return isOther && (own.Filled || seen?.isFilled) ? "other" : undefined;
}

/** The managers replace a task that waits like this, and its successor names the ways out. */
const held = (Problem: string): Wait => ({ Kind: "data-busy", Problem });

export const FLAWS: Readonly<Record<DataFlaw, string>> = {
  missing: "is missing on its node, or was emptied",
  other: "was replaced by other data on its node",
};

export const waitsForFlaw = (name: string, flaw: DataFlaw): Wait =>
  held(`${dataTitle(name)} ${FLAWS[flaw]}`);

export const waitsForMount = (folder: string): Wait => ({
  Kind: "data-unmounted",
  Problem: `waits, because the network file system with folder ${folder} is not mounted`,
  Ways: [{
    Text: "mount it on the task's node, or put a file into the folder to start without it",
  }],
});

/** Why a slot must not use these records' data, whatever the disk has. */
export function waitsForNewer(
  slot: string,
  records: readonly DataRecord[],
  unheard: readonly string[],
): Wait | undefined {
  if (unheard.length > 0) return waitsForUnheard(unheard);
  for (const { Name, Others } of records) {
    const home = Others.find(({ Users }) => Users.some(({ Slot }) => Slot === slot));
    if (home) return held(`waits for ${dataTitle(Name)}, which is newer on ${home.NodeName}`);
  }
  return undefined;
}
