/**
 * Notices a deployment that repeats an undone version of the stack. A version is undone if the data
 * was restored to a state from before that version, as after a failed update.
 */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { historyOf } from "../../versions/core/history.ts";
import { runsTheSame } from "../../versions/core/same_versions.ts";
import { imageOf } from "./spec_image.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { Source, Version } from "../../records/model/stack.ts";
import { specsOf } from "../../writes/core/writes.ts";
import type { Write } from "../../writes/write.model.ts";
import { areAlike, lastImages } from "./image_history.ts";

/** One warning for each service that gets an image whose last try was undone. */
export function undoneImages(view: View, stack: string, specs: readonly ServiceSpec[]): string[] {
  const history = historyOf(view, stack);
  if (!history.some(({ deployment }) => deployment?.Undone)) return [];
  const last = lastImages(view, stack);
  return specs.flatMap((spec) => {
    const image = imageOf(spec);
    if (areAlike(image, last.get(spec.Name!) ?? "")) return [];
    const lastTry = history.find(({ version }) =>
      version.Parts?.Services.some(({ Name, Image }) =>
        Name === spec.Name && areAlike(Image, image)
      )
    );
    if (!lastTry?.deployment?.Undone) return [];
    return `${spec.Name} gets the image of version ${lastTry.version.Number}, which was undone`;
  });
}

/** By service, the image of an update that was undone since the last version that has lasted. */
export function lastUndoneImages(view: View, stack: string): Map<string, string> {
  const tries = historyOf(view, stack).filter(({ deployment }) => !deployment?.IsWayBack);
  const lasted = tries.findIndex(({ deployment }) =>
    deployment?.Result === "converged" && !deployment.Undone
  );
  const running = lastImages(view, stack);
  const undone = (lasted < 0 ? tries : tries.slice(0, lasted))
    .filter(({ deployment }) => deployment?.Undone)
    .flatMap(({ version }) => version.Parts?.Services ?? [])
    .filter(({ Name, Image }) => !areAlike(Image, running.get(Name) ?? ""));
  return new Map(undone.reverse().map(({ Name, Image }) => [Name, Image]));
}

/**
 * Keeps Git from deploying an undone version again. Git deploys a stack at each commit, even if the
 * commit has only changed other stacks.
 * @throws FleetError conflict if this deployment only repeats one that was undone
 */
export function refuseRepeat(
  view: View,
  stack: string,
  source: Source,
  writes: readonly Write[],
): void {
  const specs = specsOf({ writes });
  const changesFiles = writes.some(({ method }) => /^(secret|config)/.test(method));
  if (specs.length === 0 || changesFiles) return;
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

const hasImage = ({ Parts }: Version, spec: ServiceSpec) =>
  Parts?.Services.some(({ Name, Image }) => Name === spec.Name && Image === imageOf(spec));
