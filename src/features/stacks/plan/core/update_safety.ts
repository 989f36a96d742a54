/** Decides how a deployment protects the stack's data from a new image. */
import { checkOwnData } from "@/src/core/access/feature.ts";
import type { UpdatePlan } from "../../request/safe_update.model.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { safeUpdatesOf } from "./safe_updates.ts";
import { newImages } from "../../images/core/image_history.ts";
import { olderImages } from "../../images/core/older_images.ts";
import { undoneImages } from "../../images/core/undone_images.ts";
import type { OlderImage } from "../../images/core/files_behind.ts";
import { specsOf } from "../../writes/core/writes.ts";
import type { PlanFacts } from "./check_context.ts";
import type { CheckedPlan } from "./check_plan.ts";
import type { PlanInput } from "./plan_input.ts";

export interface UpdateSafety {
  /** Set if the deployment is a safe update. */
  readonly safeUpdate: UpdatePlan | undefined;
  /** The services whose new images are a reason to offer a safe update. */
  readonly offeredFor: readonly string[];
  /** The images that are older than those that have last run on the data. */
  readonly olderImages: readonly OlderImage[];
  readonly warnings: readonly string[];
}

/**
 * Decides whether the deployment is a safe update, and whether the client should offer one.
 * @throws FleetError if the person has no rights to the checkpoint's data, or if Git deploys and
 * the checkpoint would lack some data
 */
export function updateSafety(
  view: View,
  { stack, request, person }: PlanInput,
  facts: PlanFacts,
  checked: CheckedPlan,
): UpdateSafety {
  const specs = specsOf(checked);
  // A takeover, a one-off container and a start without lost data have no checkpoint to make.
  const canBeSafe = !request.Takeover && !request.Run && checked.givenUp.length === 0;
  // True asks for a safe update, false forbids it, and undefined leaves it to the stack's setting.
  const choice = canBeSafe ? request.Safe : false;
  const undoneWarnings = undoneImages(view, stack, specs);
  // An image whose last update was undone gets a checkpoint again, unless the choice forbids it.
  const repeatsUndoneUpdate = undoneWarnings.length > 0;
  const isWanted = repeatsUndoneUpdate ? choice ?? true : choice;
  // `safeUpdatesOf` is the hook of the feature `updates`. It plans nothing for an ordinary update.
  const safeUpdate = safeUpdatesOf(view)?.plan(view, stack, specs, isWanted);
  // No person watches when Git deploys, so the checkpoint must not lack data unnoticed.
  if (safeUpdate && request.Repo && !request.DryRun) {
    safeUpdatesOf(view)!.checkUnattended(view, stack, specs);
  }
  // Going back would replace this data, so the person needs the rights to it.
  checkOwnData(view, person, stack, safeUpdate?.Data ?? []);
  const offeredFor = canBeSafe ? servicesForOffer(view, stack, specs) : [];
  // The container of `fleet compose run` has its own name, but uses the data of its service.
  const starting = request.Run ? facts.services.map(({ spec }) => spec) : specs;
  const older = olderImages(view, stack, starting);
  const warnings = [
    ...undoneWarnings,
    ...older.map(({ warning }) => warning),
    ...safeUpdate?.Warnings ?? [],
  ];
  return { safeUpdate, offeredFor, olderImages: older, warnings };
}

/** The services that get another image, if the stack has any data for a checkpoint. */
function servicesForOffer(view: View, stack: string, specs: readonly ServiceSpec[]): string[] {
  const names = newImages(view, stack, specs);
  if (names.length === 0) return [];
  const data = safeUpdatesOf(view)?.dataToCheckpoint(view, stack, specs) ?? [];
  return data.length > 0 ? names : [];
}
