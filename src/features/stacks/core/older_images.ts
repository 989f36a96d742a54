/** Deployments that go back to something in the history without saying so. */
import type { ServiceSpec } from "../../../model/service_spec.ts";
import { writtenSources } from "../../../model/task_data.ts";
import type { View } from "../../../model/view.ts";
import { servicesOf } from "./data_list.ts";
import { hasRun, historyOf, runsTheSame } from "./history.ts";
import { imageOf } from "./missing.ts";
import { hasCheckpoint, updatedImages } from "../../updates/model/update.ts";
import { FleetError } from "../../../base/errors.ts";
import type { Source, Version } from "../model/stack.ts";
import { specsOf } from "./writes.ts";
import type { Write } from "./writes.ts";

/** The image that has last run on the stack's present data, by the name of each service. */
export function lastImages(view: View, stack: string): Map<string, string> {
  const deployed = historyOf(view, stack).filter(({ deployment }) => !deployment?.Undone)
    .reverse().flatMap(({ version }) => version.Parts?.Services ?? []);
  return new Map([
    ...Object.entries(updatedImages(view, stack)),
    ...deployed.map(({ Name, Image }) => [Name, Image] as const),
    ...servicesOf(view, stack).map(({ Spec }) => [Spec.Name!, imageOf(Spec)] as const),
  ]);
}

export const earlierImages = (view: View, stack: string): Set<string> =>
  new Set(
    historyOf(view, stack).flatMap(({ version }) => version.Parts?.Services ?? [])
      .map(({ Image }) => Image),
  );

/** One warning for each service that gets an image whose last try was undone. */
export function undoneImages(view: View, stack: string, specs: readonly ServiceSpec[]): string[] {
  const history = historyOf(view, stack);
  if (!history.some(({ deployment }) => deployment?.Undone)) return [];
  const last = lastImages(view, stack);
  return specs.filter((spec) => imageOf(spec) !== last.get(spec.Name!)).flatMap((spec) => {
    const tried = history.find(({ version }) => hasImage(version, spec));
    return tried?.deployment?.Undone
      ? `${spec.Name} gets the image of version ${tried.version.Number}, which was undone`
      : [];
  });
}

const hasImage = ({ Parts }: Version, spec: ServiceSpec) =>
  Parts?.Services.some(({ Name, Image }) => Name === spec.Name && Image === imageOf(spec));

/** One warning for each service that gets an image of the past, in a stack that keeps its data. */
export function olderImages(view: View, stack: string, specs: readonly ServiceSpec[]): string[] {
  const all = [...specs, ...servicesOf(view, stack).map(({ Spec }) => Spec)];
  if (!all.some(({ TaskTemplate }) => writtenSources(TaskTemplate).length > 0)) return [];
  const versions = historyOf(view, stack).filter((one) => hasRun(one) && !one.deployment?.Undone)
    .map(({ version }) => version);
  const way = hasCheckpoint(view, stack)
    ? `fleet stack rollback --data ${stack} also brings back the data before the last update`
    : "restore a backup if the newer image has changed it";
  return specs.flatMap((spec) => {
    const images = versions.flatMap(({ Parts, Number }) =>
      Parts?.Services.filter(({ Name }) => Name === spec.Name).map(({ Image }) => ({
        Image,
        Number,
      })) ?? []
    );
    const at = images.findIndex(({ Image }) => Image === imageOf(spec));
    // After a way back, the failed image is in the past too, but it is the newer one.
    const isOlder = at > 0 &&
      images.findLastIndex(({ Image }) => Image === imageOf(spec)) >
        images.findLastIndex(({ Image }) => Image === images[0]!.Image);
    return isOlder
      ? `${spec.Name} goes back to the image of version ${
        images[at]!.Number
      }, but the data stays as it is: ${way}`
      : [];
  });
}

/**
 * Git deploys a stack at each commit, also if only other stacks have changed.
 * @throws FleetError conflict if this deployment only repeats one that was undone
 */
export function refuseRepeat(
  view: View,
  stack: string,
  source: Source,
  writes: readonly Write[],
): void {
  const specs = specsOf({ writes });
  if (specs.length === 0 || writes.some(({ method }) => /^(secret|config)/.test(method))) return;
  const same = historyOf(view, stack).find(({ version, deployment }) =>
    deployment?.Undone && runsTheSame(source, version) &&
    specs.every((spec) => hasImage(version, spec))
  )?.version.Number;
  if (same === undefined) return;
  throw new FleetError(
    "conflict",
    `this is version ${same} of ${stack} again, which was undone: change it, or try it again with fleet stack rollback --safe --to ${same} ${stack}`,
  );
}
