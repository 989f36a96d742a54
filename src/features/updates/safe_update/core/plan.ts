/**
 * Decides whether a deployment is a safe update, and writes the plan that the person reads first.
 */
import { editWarnings } from "../../undo/core/restore_originals.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { makesSameTasks } from "@/src/model/services/significant_spec.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import { uncoveredText } from "@/src/features/backups/save/uncovered.model.ts";
import { KEPT_DAYS } from "../../job/model/update.ts";
import type { UpdatePlan } from "@/src/features/stacks/request/safe_update.model.ts";
import { servicesOf, withNetworkIds } from "../../job/core/records.ts";
import { FleetError } from "@/src/base/errors.ts";
import { coverOf, namesOf, titlesOf, withCurrentSpecs } from "../../job/core/covered_data.ts";
import { domainPorts } from "../../trial/probes.core.ts";
import { openEntrances } from "../../job/core/open_entrances.ts";

/**
 * The plan, if this deployment is a safe update. Returns undefined for an ordinary deployment:
 * nobody wants a safe one, it changes nothing that could fail, or there is neither an old version
 * nor data to go back to.
 * @param isWanted the person's choice for this deployment; if undefined, the stack's setting counts
 */
export function planIfSafe(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
  isWanted: boolean | undefined,
): UpdatePlan | undefined {
  if (!(isWanted ?? view.get("update", stack)?.Settings.Always)) return undefined;
  if (!specs.some((spec) => canFail(view, spec))) return undefined;
  const hasNothingToGoBackTo = servicesOf(view, stack).length === 0 &&
    coverOf(view, stack, specs).parts.length === 0;
  if (hasNothingToGoBackTo) return undefined;
  for (const spec of specs) checkImageStays(view, spec);
  return planUpdate(view, stack, specs);
}

/** Whether the spec starts new tasks, or leads a domain to a port that had none. */
function canFail(view: View, spec: ServiceSpec): boolean {
  const old = view.byName("service", spec.Name ?? "");
  if (!old || !makesSameTasks(old.Spec, withNetworkIds(view, spec))) return true;
  const oldPorts = domainPorts(old.Spec, old);
  return domainPorts(spec, old).some((port) => !oldPorts.includes(port));
}

/**
 * Refuses a forced update to the same tag without a digest. That follows a build on the engine,
 * which has moved the tag, so the old image has no name to go back to.
 */
function checkImageStays(view: View, { Name = "", TaskTemplate: next }: ServiceSpec): void {
  const old = view.byName("service", Name)?.Spec.TaskTemplate;
  const image = old?.ContainerSpec?.Image;
  if (image === undefined || image.includes("@")) return;
  const isForced = (old?.ForceUpdate ?? 0) !== (next?.ForceUpdate ?? 0);
  if (!isForced || image !== next?.ContainerSpec?.Image) return;
  throw new FleetError(
    "conflict",
    `${Name} has no way back, because its old and new image are both ${image}: build it with build:, give the new one another tag, or use --safe=false`,
  );
}

/** What the person reads before an update to `specs` begins. */
export function planUpdate(view: View, stack: string, specs: readonly ServiceSpec[]): UpdatePlan {
  const { parts, uncovered } = coverOf(view, stack, specs);
  const Warnings = [
    ...downWarnings(view, stack),
    ...uncovered.map(uncoveredWarning),
    ...editWarnings(view, specs),
    ...unpinnedWarnings(view, stack),
  ];
  if (parts.length === 0) {
    const line = "The tasks are replaced without a pause. If the new version fails, the old one " +
      "comes back.";
    return { Data: [], Lines: [line], Warnings };
  }
  const entrances = openEntrances(view, stack, withCurrentSpecs(view, stack, specs));
  const closed = entrances.length === 0 ? "closed" : "only partly closed";
  const entranceWarnings = entrances
    .map((entrance) =>
      `fleet cannot close ${entrance}: the way back sets aside what comes in there`
    );
  return {
    Data: namesOf(parts),
    Lines: [
      `Checkpoint, kept for ${KEPT_DAYS} days: ${titlesOf(parts)}.`,
      `${stack} is ${closed} to visitors until the new version has proved to work. If it fails, the ` +
      "old version and the checkpoint come back.",
      "The way back does not cover databases outside the stack, or mail that was sent.",
    ],
    Warnings: [...Warnings, ...entranceWarnings],
  };
}

/** Warns if the stack has no services now, as after `fleet down`. */
function downWarnings(view: View, stack: string): string[] {
  if (servicesOf(view, stack).length > 0) return [];
  return [`${stack} is down: its ports cannot be compared, and the way back leaves it down`];
}

function unpinnedWarnings(view: View, stack: string): string[] {
  const unpinned = servicesOf(view, stack)
    .map(({ Spec }) => Spec.TaskTemplate?.ContainerSpec?.Image ?? "")
    .filter((image) => !image.includes("@"));
  return [...new Set(unpinned)]
    .map((image) => `${image} has no digest: the way back starts what this tag names then`);
}

function uncoveredWarning(data: Uncovered): string {
  const title = dataTitle(data.Name);
  if (data.Reason === "excluded") return `${title} is left out: the way back leaves it as it is`;
  if (data.Reason === "new") {
    return `${title} has no known data to save: the way back leaves what the new version writes there`;
  }
  return `${uncoveredText([data])} is not in the checkpoint: the way back leaves it as it is`;
}
