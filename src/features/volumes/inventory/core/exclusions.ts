/**
 * Handles the data that a person leaves out of a stack's backups or checkpoints with `--exclude`. A
 * folder cannot be left out while a folder around it is saved.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { View } from "@/src/model/view.ts";
import { meantName, namesOf } from "./stack_data.ts";
import { type Cover, lastOfEachName, partAround } from "./cover.ts";

interface ExclusionChange {
  /** The names that were excluded so far. */
  readonly old: readonly string[];
  /** The names to exclude from now on, as a person has typed them. */
  readonly exclude: readonly string[];
  /** The names to save again, as a person has typed them. */
  readonly include: readonly string[];
}

/**
 * Moves the `excluded` names from the saved parts to the uncovered data. An excluded part stays
 * among the saved ones if it lies inside an included part, which saves it anyway.
 */
export function applyExclusions(view: View, cover: Cover, excluded: readonly string[]): Cover {
  const isExcluded = (data: { readonly Name: string }) => excluded.includes(data.Name);
  const included = cover.parts.filter((part) => !isExcluded(part));
  const leftOut = cover.parts.filter((part) =>
    isExcluded(part) && !partAround(view, part, included)
  );
  const acceptedGaps = [...leftOut, ...cover.uncovered.filter(isExcluded)]
    .map(({ Name }): Uncovered => ({ Name, Reason: "excluded" }));
  return {
    parts: cover.parts.filter((part) => !leftOut.includes(part)),
    uncovered: lastOfEachName([...cover.uncovered, ...acceptedGaps]),
  };
}

/**
 * The excluded names after a person's change. `cover` must be computed without exclusions.
 * @throws FleetError not-found for an unknown name; invalid if the change excludes a part that
 * lies inside an included part
 */
export function changedExclusions(
  view: View,
  stack: string,
  cover: Cover,
  change: ExclusionChange,
): string[] {
  const known = [...new Set([...namesOf([...cover.parts, ...cover.uncovered]), ...change.old])];
  const fullName = (typed: string) => meantName(view, stack, typed, known);
  const added = change.exclude.map(fullName);
  const removed = change.include.map(fullName);
  const excluded = [...new Set([...change.old, ...added])]
    .filter((name) => !removed.includes(name))
    .sort();
  const includedParts = cover.parts.filter((part) => !excluded.includes(part.Name));
  for (const inner of cover.parts.filter((part) => excluded.includes(part.Name))) {
    const outer = partAround(view, inner, includedParts);
    if (!outer) continue;
    // A contradiction that this change has not caused is no reason to refuse it.
    if (!added.includes(inner.Name) && !removed.includes(outer.Name)) continue;
    throw new FleetError(
      "invalid",
      `${inner.Name} is a part of ${outer.Name}: leave out both, or neither`,
    );
  }
  return excluded;
}
