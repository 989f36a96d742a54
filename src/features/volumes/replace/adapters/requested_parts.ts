/** Applies what a restore's request says of single parts: moved folders, links and newer files. */
import { FleetError } from "@/src/base/errors.ts";
import { timeMs } from "@/src/model/meta.ts";
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { walk } from "../../disks/adapters/walk.ts";
import type { RequestedPart } from "../model/replacement.ts";
import type { Source } from "./source.ts";

/** Follows the links of a name. */
type PathOf = (name: string) => Promise<string>;

/** The parts under the names that their source knows. */
export const asSaved = (parts: readonly RequestedPart[]): RequestedPart[] =>
  parts.map((part) => ({ ...part, name: part.savedAs ?? part.name }));

/** Offers the data of a source that was opened {@link asSaved} under the parts' present names. */
export function withPresentNames(source: Source, parts: readonly RequestedPart[]): Source {
  const savedNames = new Map(parts.map(({ name, savedAs = name }) => [name, savedAs]));
  const saved = (name: string): string => savedNames.get(name) ?? name;
  const origins = parts.flatMap(({ name }) => {
    const origin = source.origins.get(saved(name));
    return origin ? [[name, origin] as const] : [];
  });
  return {
    ...source,
    origins: new Map(origins),
    lacks: (name) => source.lacks(saved(name)),
    linkTarget: (name, outer) =>
      source.linkTarget(saved(name), { ...outer, name: saved(outer.name) }),
  };
}

/** @throws FleetError conflict if a part leads elsewhere than in the plan */
export async function checkLinks(parts: readonly RequestedPart[], pathOf: PathOf): Promise<void> {
  for (const { name, realPath } of parts) {
    if (realPath === undefined) continue;
    const path = await pathOf(name);
    if (path === realPath) continue;
    throw new FleetError(
      "conflict",
      `${name} leads to ${path} now, and not to ${realPath} as in the plan: restore again`,
    );
  }
}

/** The names of the parts that stay as they are, because they have newer files. */
export async function newerParts(
  parts: readonly RequestedPart[],
  pathOf: PathOf,
  signal: AbortSignal,
): Promise<string[]> {
  const names: string[] = [];
  for (const { name, staysIfNewerThan } of parts) {
    if (staysIfNewerThan === undefined) continue;
    // The time of a backup is cut to whole seconds.
    const seconds = Math.floor(timeMs(staysIfNewerThan) / 1_000) + 1;
    // Folders do not count, because the engine and other restores make them.
    const only = ["!", "-type", "d", "-newermt", `@${seconds}`];
    let hasNewerFile = false;
    await walk([bytePath(await pathOf(name))], { only, signal }, () => {
      hasNewerFile = true;
    });
    if (hasNewerFile) names.push(name);
  }
  return names;
}
