/**
 * Finds the services of a deployment that would go back to an older image, and words the warning.
 * An older image can damage data that a newer one has migrated.
 */
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { hasRun, historyOf } from "../../versions/core/history.ts";
import { compareVersions, tagVersion } from "@/src/model/images/tag_version.ts";
import type { Version } from "../../records/model/stack.ts";
import { fileBehindEdit, type OlderImage } from "./files_behind.ts";
import {
  changesTag,
  type ImageChange,
  imageChanges,
  pastUpdatesOf,
  tagOf,
} from "./image_history.ts";

/** The services that get an older image, in a stack that keeps its data. */
export function olderImages(
  view: View,
  stack: string,
  specs: readonly ServiceSpec[],
): OlderImage[] {
  const versions = historyOf(view, stack).filter((kept) => hasRun(kept) && !kept.deployment?.Undone)
    .map(({ version }) => version);
  // A checkpoint has the stack's data from before its last safe update.
  const dataRollback = pastUpdatesOf(view, stack)?.hasCheckpoint
    ? `fleet stack rollback --data ${stack}`
    : undefined;
  const wayOut = dataRollback
    ? `${dataRollback} also brings back the data before the last update`
    : "restore a backup if the newer image has changed it";
  return imageChanges(view, stack, specs).flatMap((change): OlderImage | [] => {
    const runs = runsOf(versions, change.name);
    if (!goesBack(change, runs)) return [];
    const number = runs.find((run) => isRunOf(change.next, run, change))?.version.Number;
    const older = number ? `the image of version ${number}` : tagOf(change.next);
    const warning = `${change.name} goes back to ${older}, but the data stays as it is: ${wayOut}`;
    const behind = fileBehindEdit(view, change, runs[0]?.version);
    if (!behind) return { warning };
    if (dataRollback) return { warning, behind, rollback: dataRollback };
    if (!number) return { warning, behind };
    return { warning, behind, rollback: `fleet stack rollback --to ${number} ${stack}` };
  });
}

/** The image that a service had in one version. */
interface Run {
  readonly image: string;
  readonly version: Version;
}

/** The service's image in each of the versions that has the service, newest first. */
function runsOf(versions: readonly Version[], service: string): Run[] {
  return versions.flatMap((version) =>
    (version.Parts?.Services ?? []).filter(({ Name }) => Name === service)
      .map(({ Image }) => ({ image: Image, version }))
  );
}

/**
 * Whether `run` has used `image`. A tag may have moved to another digest since it ran, so a change
 * of the tag compares only tags. A change that keeps the tag compares the digests too.
 */
function isRunOf(image: string, run: Run, change: ImageChange): boolean {
  return changesTag(change) ? tagOf(run.image) === tagOf(image) : run.image === image;
}

/**
 * Whether the next image is older than the last. The version numbers in the tags decide. Without
 * them, the image that has run first is the older one.
 */
function goesBack(change: ImageChange, runs: readonly Run[]): boolean {
  const order = tagOrder(tagOf(change.next), tagOf(change.last));
  if (order) return order < 0;
  // After an undo, the failed image is in the history too, but it is the newer one. So the first
  // run counts, which is the last in the list.
  // An image that has never run gets -1, and so counts as the newest.
  const ageOf = (image: string): number => runs.findLastIndex((run) => isRunOf(image, run, change));
  return ageOf(change.next) > ageOf(change.last);
}

/** Negative if `image` has an older version than `other`. 0 if their tags do not tell. */
function tagOrder(image: string, other: string): number {
  const first = splitTag(image);
  const second = splitTag(other);
  if (first.name !== second.name || !first.version || !second.version) return 0;
  return compareVersions(first.version, second.version);
}

function splitTag(image: string): { name: string; version: ReturnType<typeof tagVersion> } {
  const colon = image.lastIndexOf(":");
  return { name: image.slice(0, colon), version: tagVersion(image.slice(colon + 1)) };
}
