/** Reads which images a stack's services have run, and which of them a deployment changes. */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { writtenSources } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { historyOf } from "../../versions/core/history.ts";
import { imageOf } from "./spec_image.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { ObservedStack } from "@/src/core/stack/plan/plan.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";
import type { PastUpdates } from "../../request/safe_update.model.ts";
import { controlFeatures } from "@/src/core/control/feature.ts";

declare module "@/src/core/control/feature.ts" {
  interface ControlFeature {
    pastUpdates?(view: View, stack: string): PastUpdates;
  }
}

export const pastUpdatesOf = (view: View, stack: string): PastUpdates | undefined =>
  controlFeatures(view).find((feature) => feature.pastUpdates)?.pastUpdates?.(view, stack);

/** What a stack runs and has run, as far as the choice of its images depends on it. */
export interface ImageHistory {
  /** The stack's objects in the cluster. */
  readonly observed: ObservedStack;
  /** The image that each service has run last. */
  readonly ran: ReadonlyMap<string, string>;
  /** The images of all versions of the stack, each with the time of its last deployment. */
  readonly earlier: ReadonlyMap<string, string>;
}

/** The image that has last run on the stack's present data, by the name of each service. */
export function lastImages(view: View, stack: string): Map<string, string> {
  const deployed = historyOf(view, stack)
    .filter(({ deployment }) => !deployment?.Undone)
    .reverse()
    .flatMap(({ version }) => version.Parts?.Services ?? []);
  // Each source replaces the entries of the sources before it.
  const images = new Map(Object.entries(pastUpdatesOf(view, stack)?.images ?? {}));
  for (const { Name, Image } of deployed) images.set(Name, Image);
  for (const edit of view.all("edit")) {
    // An edit has the name of its service as its id.
    if (edit.Stack === stack && edit.LastImage) images.set(edit.ID, edit.LastImage);
  }
  for (const { Spec } of servicesOf(view, stack)) images.set(Spec.Name!, imageOf(Spec));
  return images;
}

/** The images of all versions of the stack, each with the time of its last deployment. */
export function earlierImages(view: View, stack: string): Map<string, string> {
  const times = new Map<string, string>();
  const oldestFirst = historyOf(view, stack).reverse();
  for (const { version } of oldestFirst) {
    for (const { Image } of version.Parts?.Services ?? []) times.set(Image, version.Time);
  }
  return times;
}

export interface ImageChange {
  readonly spec: ServiceSpec;
  /** The service's name. */
  readonly name: string;
  /** The image that the deployment gives the service. */
  readonly next: string;
  /** The image that the service has run last. */
  readonly last: string;
}

/** The services that get another image than they have run last, in a stack that keeps data. */
export function imageChanges(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
): ImageChange[] {
  const oldAndNew = [...specs, ...servicesOf(view, stack).map(({ Spec }) => Spec)];
  if (!oldAndNew.some(({ TaskTemplate }) => writtenSources(TaskTemplate).length > 0)) return [];
  const ran = lastImages(view, stack);
  return specs.flatMap((spec) => {
    const name = spec.Name!;
    const next = imageOf(spec);
    const last = ran.get(name);
    return last && !areAlike(next, last) ? { spec, name, next, last } : [];
  });
}

/**
 * The names of the services that get another image, for which the client offers to save the data
 * first (a "safe update"). Images that the project builds itself change too often for that.
 */
export function newImages(view: View, stack: string, specs: readonly ServiceSpec[]): string[] {
  return imageChanges(view, stack, specs)
    .filter((change) => !clusterImage(change.next))
    .map((change) => change.name);
}

export const changesTag = ({ next, last }: ImageChange): boolean => tagOf(next) !== tagOf(last);

/**
 * Whether two names mean the same image. Digests decide if both have one. Otherwise tags decide,
 * because some plans are made without asking a registry for digests.
 */
export function areAlike(image: string, other: string): boolean {
  const haveDigests = image.includes("@") && other.includes("@");
  if (haveDigests) return digestIn(image) === digestIn(other);
  return tagOf(image) === tagOf(other);
}

/** The image as `name:tag`, without a digest. */
export const tagOf = (image: string): string => taggedImage(withoutDigest(image));
