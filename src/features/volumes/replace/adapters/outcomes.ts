/**
 * A note in `fleet-volumes/replaced` records the outcome of the last replacement of each volume's
 * or folder's data. With it, a repeated step returns its earlier result, and no task starts on
 * half-replaced data.
 */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle, overlaps } from "@/src/model/data/task_data.ts";
import type { PartResult } from "../model/replacement.ts";
import { keyOf, notesIn, readNote } from "../../disks/adapters/own_folder.ts";
import type { Receipt } from "./journal.ts";

export interface Outcome {
  /** The time at which the job started. It identifies the job. */
  readonly at: string;
  readonly result: PartResult;
  /**
   * True once the new data is in place. False means "half replaced": old files are gone, as when
   * they were deleted to make room, and the node cannot finish the work by itself.
   */
  readonly isDone: boolean;
}

const notePath = (ownFolder: string, name: string): string =>
  `${ownFolder}/replaced/${keyOf(ownFolder, name)}`;

/** The path and content of an outcome's note, for the caller or a journal to write. */
export function outcomeReceipt(ownFolder: string, outcome: Outcome): Receipt {
  return { path: notePath(ownFolder, outcome.result.name), value: outcome };
}

/** The outcome for a volume or folder, if it is from the job that started at `at`. */
export function outcomeOf(ownFolder: string, name: string, at: string): Outcome | undefined {
  const outcome = readNote<Outcome>(notePath(ownFolder, name));
  return outcome?.at === at ? outcome : undefined;
}

/**
 * The result for data that the job has put in place already. Without a note, all old data was
 * kept.
 */
export const earlierResult = (ownFolder: string, name: string, at: string): PartResult =>
  outcomeOf(ownFolder, name, at)?.result ?? { name, bytes: 0, kept: "whole" };

/** @throws FleetError unavailable if some of the data is half replaced */
export function checkOutcomes(ownFolder: string, names: readonly string[]): void {
  for (const path of notesIn(`${ownFolder}/replaced`)) {
    const outcome = readNote<Outcome>(path);
    if (!outcome || outcome.isDone) continue;
    const { name } = outcome.result;
    if (!names.some((other) => overlaps(name, other))) continue;
    throw new FleetError(
      "unavailable",
      `${dataTitle(name)} is half replaced: restore it, or delete ${path} to use it as it is`,
    );
  }
}
