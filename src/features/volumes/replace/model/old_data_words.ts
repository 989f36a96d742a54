/**
 * The sentences that tell people what becomes of their old data: warnings in the plan of a restore
 * or an undo, and the note in its result.
 */
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { PartResult, Spared } from "./replacement.ts";
import { roomText } from "../../disks/room_text.model.ts";

export interface RoomPlan {
  readonly Warnings: readonly string[];
  /** Set if the job needs consent: what it would delete, and why. */
  readonly Overwrites?: string;
}

/** How much of a part's old data is kept, or why the part is not replaced at all. */
type Fate = PartResult["kept"] | "left" | "newer";

function fateOf({ kept, isLeft, isNewer }: PartResult): Fate {
  if (isNewer) return "newer";
  return isLeft ? "left" : kept;
}

/** One sentence for each disk with parts of this fate. */
function sentencesAbout(
  results: readonly PartResult[],
  fate: Fate,
  sentence: (titles: string, room: string) => string,
): string[] {
  const parts = results.filter((result) => fateOf(result) === fate);
  const byRoom = Map.groupBy(parts, ({ room }) => room ? roomText(room) : "");
  return [...byRoom].map(([room, group]) => {
    const titles = new Set(group.map((part) => dataTitle(part.name)));
    return sentence([...titles].join(", "), room);
  });
}

/** Names a path inside a part that the job leaves as it is, by the reason for that. */
const SPARED: Readonly<Record<Spared["why"], (path: string) => string>> = {
  "read-only": (path) => `${path}, which is read-only,`,
  unsaved: (path) => `the disk at ${path}, of which no file was saved,`,
};

const aboutSpared = (results: readonly PartResult[], ending: string): string[] =>
  results.flatMap(({ spared = [] }) => spared).map(({ path, why }) =>
    `${SPARED[why](path)} ${ending}`
  );

/** What a person must know before the job begins, from the nodes' results of a dry run. */
export function roomPlan(results: readonly PartResult[]): RoomPlan {
  const Overwrites = sentencesAbout(
    results,
    "nothing",
    (titles, room) => `keeping the present files of ${titles} aside ${room}`,
  ).join("; ");
  return {
    Warnings: [
      ...sentencesAbout(
        results,
        "changes",
        (titles, room) =>
          `only the files of ${titles} that differ will be set aside: keeping all ${room}`,
      ),
      ...sentencesAbout(
        results,
        "left",
        (titles) => `nothing was saved of ${titles}, which will not be restored`,
      ),
      ...aboutSpared(results, "will not be restored"),
    ],
    ...(Overwrites && { Overwrites }),
  };
}

/** The note for a job's result. There is none if all parts were replaced and kept all old data. */
export function keptNote(results: readonly PartResult[]): { readonly Note?: string } {
  const unusual = [
    ...sentencesAbout(
      results,
      "left",
      (titles) => `nothing was saved of ${titles}, which was not restored`,
    ),
    ...aboutSpared(results, "was not restored"),
    ...sentencesAbout(
      results,
      "nothing",
      (titles) => `the replaced files of ${titles} were not kept, for lack of room`,
    ),
    ...sentencesAbout(
      results,
      "changes",
      (titles) => `only the files of ${titles} that differed are set aside`,
    ),
  ];
  const rest = sentencesAbout(
    results,
    "whole",
    (titles) => `the old data of ${titles} is set aside`,
  );
  const newer = results.filter(({ isNewer }) => isNewer).map(aboutNewer);
  const sentences = unusual.length === 0 ? newer : [...newer, ...unusual, ...rest];
  return sentences.length === 0 ? {} : { Note: sentences.join("; ") };
}

function aboutNewer({ name }: PartResult): string {
  const command = `fleet volume restore ${shellWord(name)}`;
  return `${
    dataTitle(name)
  } has newer files than its backup, and stays as it is (${command} replaces it)`;
}

/** The parts, and the paths inside parts, that the job should have replaced and has not. */
export function unrestoredNames(results: readonly PartResult[]): string[] {
  return results.flatMap(({ name, isLeft, spared = [] }) =>
    isLeft ? [name] : spared.map(({ path }) => path)
  );
}

const MAX_NAME_CHARS = 50;

export interface UndoneNote {
  readonly Note?: string;
  /** Set if the note names data that was not restored. */
  readonly IsPartial?: boolean;
  /** File names are kept out of the note, because viewers and notifications get the note. */
  readonly NewFiles?: readonly { readonly Data: string; readonly Names: string }[];
}

/**
 * The note for the result of an undo, which returns to the checkpoint from before a failed update.
 * It also counts the files that are new since the checkpoint, because another program than the
 * failed version may have made them.
 */
export function undoneNote(results: readonly PartResult[]): UndoneNote {
  const parts = results.flatMap(({ name, kept, added }) => added ? { name, kept, ...added } : []);
  if (parts.length === 0) return keptNote(results);
  const aboutOldData = keptNote(results).Note;
  const sentences = parts.map(aboutNewFiles);
  if (aboutOldData !== undefined) sentences.unshift(aboutOldData);
  return {
    Note: sentences.join("; "),
    NewFiles: parts.map((part) => ({ Data: part.name, Names: listOfNames(part) })),
  };
}

/** The files that a part has got since its checkpoint. */
type NewFiles = Pick<PartResult, "name" | "kept"> & NonNullable<PartResult["added"]>;

function aboutNewFiles({ name, kept, count, place }: NewFiles): string {
  const title = dataTitle(name);
  const subject = count === 1 ? `1 new file of ${title} is` : `${count} new files of ${title} are`;
  if (kept === "nothing") return `${subject} deleted`;
  return place ? `${subject} set aside in ${place}` : `${subject} set aside`;
}

function listOfNames({ count, names }: NewFiles): string {
  const shown = names.map((name) =>
    name.length > MAX_NAME_CHARS ? `…${name.slice(-MAX_NAME_CHARS)}` : name
  );
  const more = count > names.length ? ` and ${count - names.length} more` : "";
  return shown.join(", ") + more;
}

/** The refusal of a job that would delete old files. `overwrites` is from {@link RoomPlan}. */
export const lacksConsent = (overwrites: string): FleetError =>
  new FleetError(
    "invalid",
    `${overwrites}: make room, or add --overwrite to delete the files that differ`,
  );
