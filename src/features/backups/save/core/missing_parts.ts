/** Decides which unsound parts a backup goes on without. */
import { factsOf, FleetError } from "@/src/base/errors.ts";
import { printableSentence } from "@/src/base/printable.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { MissingPart } from "@/src/model/data/volume_backup.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import {
  datasetAt,
  ownPlaces,
  slotsOn,
} from "@/src/features/volumes/inventory/core/data_owners.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { excludeFlags, unaccepted, uncoveredText } from "../uncovered.model.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";

/** A result must fit in one entry of the Raft log. */
const MAX_PROBLEM_CHARS = 400;

/** A volume or folder on one node. */
type Location = Pick<StackPart, "Name" | "NodeID">;

export interface SortedParts<Part> {
  readonly sound: readonly Part[];
  readonly missing: readonly MissingPart[];
}

/** The entry for a part in a backup's result, with the reason why it was not saved. */
export function missingPart(
  view: View,
  { Name, NodeID }: Location,
  problem: string,
  Cause?: MissingPart["Cause"],
): MissingPart {
  const Problem = printableSentence(problem).slice(0, MAX_PROBLEM_CHARS);
  return { Name, Node: nameOfNode(view, NodeID), Problem, ...(Cause && { Cause }) };
}

/** Whether `missing` is the entry for this part. */
export const isPart = (view: View, missing: MissingPart, part: Location): boolean =>
  missing.Name === part.Name && missing.Node === nameOfNode(view, part.NodeID);

export const notReadyText = (view: View, { Name, NodeID }: Location): string =>
  `${dataTitle(Name)} is on ${nameOfNode(view, NodeID)}, which is not ready: see fleet node ls`;

/** The parts that `check` refuses with a FleetError. */
export function refusedParts<Part extends Location>(
  view: View,
  parts: readonly Part[],
  check: (part: Part) => void,
): MissingPart[] {
  return parts.flatMap((part) => {
    try {
      check(part);
      return [];
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
      // `other-data` means that the node's data may not be what was backed up before.
      const cause = factsOf(error)?.isOtherData ? "other-data" : undefined;
      return [missingPart(view, part, error.message, cause)];
    }
  });
}

/**
 * Divides the parts into those to save and those to leave out. A folder around an unsound part is
 * left out too, because its restore would empty that part.
 */
export function sortParts<Part extends Location>(
  view: View,
  parts: readonly Part[],
  unsound: readonly MissingPart[],
): SortedParts<Part> {
  const flawOf = (part: Part): MissingPart | undefined =>
    unsound.find((missing) => isPart(view, missing, part));
  const flawed = parts.filter(flawOf);
  const sound: Part[] = [];
  const missing: MissingPart[] = [];
  for (const part of parts) {
    const flawedInside = flawed.find((inner) =>
      inner.NodeID === part.NodeID && liesIn(view, inner.Name, part.Name, part.NodeID)
    );
    // A part is missing for its own reason, or else for that of an unsound part inside it.
    const flaw = flawOf(part) ?? (flawedInside && flawOf(flawedInside));
    if (flaw) missing.push({ ...flaw, Name: part.Name });
    else sound.push(part);
  }
  return { sound, missing };
}

/** Whether a task of the part also uses one of the missing parts. */
export function sharesTask(view: View, part: StackPart, missing: readonly MissingPart[]): boolean {
  const node = nameOfNode(view, part.NodeID);
  return missing
    .filter((entry) => entry.Node === node)
    .flatMap((entry) => slotsOn(view, entry.Name, part.NodeID))
    .some((slot) => part.Slots.includes(slot));
}

/**
 * The data of the stack's global services on nodes that are not ready. Other work on the stack
 * ignores such data, but a backup must report that it lacks it.
 */
export function absentGlobalParts(
  view: View,
  stack: string,
  names: readonly string[],
): MissingPart[] {
  const services = new Set(servicesOf(view, stack).map(({ Spec }) => Spec.Name));
  // `ownPlaces` leaves out network storage, and the data that a person has given up.
  return names.flatMap((Name) =>
    ownPlaces(view.get("volume", Name)).flatMap((place) => {
      const { NodeID } = place;
      const isNodeAway = view.get("node", NodeID) !== undefined && !isReady(view, NodeID);
      // `Filled` is set once the node has reported that the data is not empty.
      if (!place.Filled || !isNodeAway) return [];
      const { isGlobal, slots } = datasetAt(view, Name, place);
      if (!isGlobal) return [];
      const isUsedByStack = slots.some((slot) => services.has(serviceOfSlot(slot)));
      if (!isUsedByStack) return [];
      const part = { Name, NodeID };
      return [missingPart(view, part, notReadyText(view, part))];
    })
  );
}

/** The data that no backup of the stack can save. It counts as missing until a person excludes it. */
export function uncoveredParts(stack: string, uncovered: readonly Uncovered[]): MissingPart[] {
  return unaccepted(uncovered).map((data) => {
    const command = `fleet stack backup ${excludeFlags([data])} ${stack}`;
    const title = uncoveredText([data]);
    const text = `fleet cannot save ${title}: back it up by other means, and run ${command}`;
    const Problem = printableSentence(text).slice(0, MAX_PROBLEM_CHARS);
    return { Name: data.Name, Node: "", Problem, Cause: "uncovered" };
  });
}
