/** Decides which data goes into the checkpoint of a safe update. */
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import {
  excludeFlags,
  unaccepted,
  uncoveredText,
} from "@/src/features/backups/save/uncovered.model.ts";
import type { CheckpointShare } from "@/src/features/volumes/checkpoints/checkpoint.model.ts";
import { checkpointHooks, servicesOf } from "./records.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";

/**
 * The data that the stack's services write to once they have the `specs`, divided into the parts that a
 * checkpoint can copy and the uncovered rest.
 */
export function coverOf(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
): { readonly parts: readonly StackPart[]; readonly uncovered: readonly Uncovered[] } {
  const excluded = view.get("update", stack)?.Settings.Exclude ?? [];
  const unchanged = servicesOf(view, stack).map(({ Spec }) => Spec)
    .filter(({ Name }) => !specs.some((spec) => spec.Name === Name));
  return checkpointHooks(view).coverOf(view, stack, [...unchanged, ...specs], excluded);
}

/** The specs that the stack's services have now, followed by the coming `specs`. */
export const withCurrentSpecs = (
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
): ServiceSpec[] => [
  ...servicesOf(view, stack).map(({ Spec }) => Spec),
  ...specs,
];

/**
 * Refuses an update by a schedule or by Git that has uncovered data. Nobody reads the plan of such
 * an update, so nobody has accepted its warnings.
 * @throws FleetError conflict if the way back would lack data that the person has not excluded
 */
export function checkUnattended(view: View, stack: string, specs: readonly ServiceSpec[]): void {
  // `unaccepted` leaves out the data that a person has excluded, or that has nothing to save yet.
  const missing = unaccepted(coverOf(view, stack, specs).uncovered);
  if (missing.length === 0) return;
  // Only data that a service mounts already can be excluded.
  const excludable = coverOf(view, stack, []).uncovered.map(({ Name }) => Name);
  const wayOut = missing.every(({ Name }) => excludable.includes(Name))
    ? `accept that with fleet stack update ${excludeFlags(missing)} ${stack}`
    : "deploy this version once by hand";
  throw new FleetError(
    "conflict",
    `the update was skipped, because it has no way back for ${uncoveredText(missing)}: ${wayOut}`,
  );
}

/**
 * Refuses to go on if the stack now uses data that the plan lacks. An empty volume has no record
 * until a task gets it, so visitors can write to data that the plan did not know. That data is not
 * added here, because the person's rights were checked only for the planned data.
 */
export function checkCovered(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  planned: readonly StackPart[],
): void {
  const added = coverOf(view, stack, specs).parts.filter(({ Name, NodeID }) =>
    !planned.some((part) => part.NodeID === NodeID && liesIn(view, Name, part.Name, NodeID))
  );
  if (added.length === 0) return;
  throw new FleetError(
    "conflict",
    `the checkpoint lacks ${titlesOf(added)}, which came into use meanwhile: update again`,
  );
}

/** What each node would copy for the checkpoint. */
export function sharesOfPlan(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
): CheckpointShare[] {
  const byNode = Map.groupBy(coverOf(view, stack, specs).parts, ({ NodeID }) => NodeID);
  return [...byNode].flatMap(([id, parts]) => {
    const node = view.get("node", id);
    return node ? { node, names: namesOf(parts) } : [];
  });
}

export const namesOf = (parts: readonly StackPart[]): string[] => [
  ...new Set(parts.map((part) => part.Name)),
];

export const titlesOf = (parts: readonly StackPart[]): string =>
  namesOf(parts).map(dataTitle).join(", ");
