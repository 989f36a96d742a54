/**
 * Refuses an older image that looks accidental: the person's files lack an edit that has brought a
 * newer one. The old program would start on the newer data.
 */
import type { View } from "@/src/model/view.ts";
import { FleetError } from "@/src/base/errors.ts";
import { IMAGE_LABEL } from "@/src/core/stack/naming.ts";
import { behindSentence, type ImageBehind } from "../model/image_behind.ts";
import { storedVersion } from "../../versions/model/stack_lookups.ts";
import { recordId, type Version } from "../../records/model/stack.ts";
import { changesTag, type ImageChange, tagOf } from "./image_history.ts";

/** The finding that one service would go back to an older image. */
export interface OlderImage {
  readonly warning: string;
  /** Set if an edit in the cluster has brought the newer image, and the files lack that edit. */
  readonly behind?: ImageBehind;
  /** The command that goes back on purpose. */
  readonly rollback?: string;
}

/** Undefined unless an older image would start because the files lack an edit. */
export function behindRefusal(older: readonly OlderImage[]): FleetError | undefined {
  const behind = older.flatMap((image) => image.behind ?? []);
  if (behind.length === 0) return undefined;
  const causes = behind.map(behindSentence).join("; ");
  const newer = [...new Set(behind.map(({ Ran }) => Ran))].join(" and ");
  const rollback = older.find((image) => image.rollback)?.rollback;
  const otherWay = rollback ? `, or go back with ${rollback}` : "";
  return new FleetError(
    "conflict",
    `${causes}, which can damage the newer data: write ${newer} into the files (fleet up on a terminal offers that)${otherWay}`,
  );
}

/**
 * Describes the change if it only comes from files that lack an edit of the image in the cluster.
 * Undefined if the older image has another cause.
 * @param newest the service's newest version
 */
export function fileBehindEdit(
  view: View,
  change: ImageChange,
  newest: Version | undefined,
): ImageBehind | undefined {
  const { spec, name, next: olderImage, last: newerImage } = change;
  // The label has the image as the file writes it.
  const fileHasDigest = spec.Labels?.[IMAGE_LABEL]?.includes("@");
  const isChosenByFile = changesTag(change) || fileHasDigest;
  if (!isChosenByFile) return undefined;
  const Author = editorOfImage(view, name, newest);
  if (!Author) return undefined;
  if (fileHasDigest) return { Service: name, Image: olderImage, Ran: newerImage, Author };
  return { Service: name, Image: tagOf(olderImage), Ran: tagOf(newerImage), Author };
}

/**
 * The author of the edit that has given a service its image. Undefined if the image is from the
 * files.
 * @param newest the service's newest version
 */
function editorOfImage(view: View, name: string, newest: Version | undefined): string | undefined {
  // Only a version that was deployed from a folder has files that can lack an edit.
  if (!newest?.Folder) return undefined;
  const edit = lastImageEdit(view, newest.Stack, name);
  if (edit) return edit.Author;
  // Without a record of the edit, only a comparison of the versions can show it.
  return hasOtherTagThanFiles(view, newest, name) ? newest.Author : undefined;
}

/** The last recorded edit of the service's image whose deployment was not undone. */
function lastImageEdit(view: View, stack: string, service: string) {
  const isUndone = (versionNumber: number | undefined): boolean =>
    Boolean(versionNumber && view.get("deployment", recordId(stack, versionNumber))?.Undone);
  const changes = view.get("edit", service)?.Changes ?? [];
  return changes.findLast(({ Field, Version }) => Field === "Image" && !isUndone(Version));
}

/** Whether the service has another tag in `version` than in the last version from the files. */
function hasOtherTagThanFiles(view: View, version: Version, service: string): boolean {
  // Only an edited version has `Base`, the number of the last version that came from the files.
  if (version.Base === undefined) return false;
  const fromFiles = storedVersion(view, version.Stack, version.Base);
  return tagIn(fromFiles, service) !== tagIn(version, service);
}

const tagIn = (version: Version | undefined, service: string): string =>
  tagOf(version?.Parts?.Services.find(({ Name }) => Name === service)?.Image ?? "");
