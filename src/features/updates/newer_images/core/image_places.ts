/**
 * Finds the place in a stack's compose files that a person must edit to take a newer image: the
 * file, the line of `image:`, and the variable in that line.
 */
import type { ImageLine } from "@/src/core/stack/write/image_lines.ts";
import { IMAGE_LABEL } from "@/src/core/stack/naming.ts";
import { imageVariable } from "@/src/model/images/image_variable.ts";
import type { View } from "@/src/model/view.ts";
import { currentVersions } from "@/src/features/stacks/versions/model/rollback_parts.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import type { ServiceUpdates } from "../model/outdated.ts";

export interface ImageSource {
  readonly version: Version;
  /** The service's image in the files, with the variables filled in. */
  readonly written: string;
}

/** Without `File`, the line is in the first compose file. */
export type FileLine = ImageLine & { readonly File?: string };

/** The files and the written image of each service whose updates need an edit, by service id. */
export function imageSources(
  view: View,
  report: readonly ServiceUpdates[],
): Map<string, ImageSource> {
  const versions = currentVersions(view);
  const sources = new Map<string, ImageSource>();
  for (const entry of report) {
    const version = versions.get(entry.Stack);
    const written = view.get("service", entry.ID)?.Spec.Labels?.[IMAGE_LABEL];
    const needsChange = entry.Updates.some((update) => update.Change);
    if (version && written && needsChange) sources.set(entry.ID, { version, written });
  }
  return sources;
}

/**
 * The texts of a version's compose files, the strongest first: the overrides in reverse order, the
 * main compose file, and then the included files.
 */
export function composeTexts(
  { File, Overrides = [], Project }: Version,
): { File?: string; text: string }[] {
  const files = (Project?.Files ?? []).filter(({ Secret }) => !Secret);
  const fileNamed = (name: string) => ({
    File: name,
    text: files.find(({ Name }) => Name === name)?.Value ?? "",
  });
  const included = files.map(({ Name }) => Name)
    .filter((name) => /\.ya?ml$/.test(name) && !Overrides.includes(name));
  return [...Overrides.toReversed().map(fileNamed), { text: File }, ...included.map(fileNamed)];
}

/**
 * Adds the file, the line and its variable to each `Change`, the edit that takes an update. The
 * entry stays as it is if the service's line is not found.
 * @param written the service's image in the files, with the variables filled in
 * @param lines all lines with `image:` in the stack's files
 */
export function withPlace(
  entry: ServiceUpdates,
  written: string,
  lines: readonly FileLine[],
): ServiceUpdates {
  // The service `shop_web` has the key `web` in the files.
  const key = entry.Service.slice(entry.Stack.length + 1);
  const found = lineOf(lines, key, written);
  if (!found) return entry;
  const place = { ...(found.File && { File: found.File }), Line: found.line };
  const Updates = entry.Updates.map((update) => {
    const { Change } = update;
    if (!Change) return update;
    const variable = imageVariable(found.value, Change.Value);
    return { ...update, Change: { ...place, ...Change, ...variable } };
  });
  return { ...entry, Updates };
}

/** The service's own line, or else the only line with its image, as with `extends`. */
function lineOf(lines: readonly FileLine[], key: string, written: string): FileLine | undefined {
  const ofService = lines.find(({ service }) => service === key);
  if (ofService) return ofService;
  const [first, ...others] = lines.filter(({ value }) => value === written);
  const isUnique = others.every(({ File, line }) => File === first?.File && line === first?.line);
  return isUnique ? first : undefined;
}
