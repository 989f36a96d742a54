/**
 * Finds out where the new data of each name must go. Names can lie inside each other, also by
 * symbolic links that have changed since the data was saved.
 */
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { firstLink } from "../../disks/adapters/path_facts.ts";
import { below, isStrictlyWithin, isWithin } from "../../disks/adapters/byte_paths.ts";
import type { Origin, Source } from "./source.ts";

interface Located {
  readonly name: string;
  /** Where the name leads now, without links. */
  readonly path: string;
}

/** A name with its present `path`, and with the path `from` of its new data within the source. */
export interface Target extends Located, Origin {}

export interface Targets {
  readonly targets: Target[];
  /** The names that come back as a part of a target, each with that target's name. */
  readonly inside: Record<string, string>;
  /** The links to other data that were made or changed after the data was saved. They stay. */
  readonly keptLinks: string[];
  /** The links that must exist afterwards, each with the path that it leads to. */
  readonly newLinks: Record<string, string>;
}

/** Follows the links of a name, and refuses a path that fleet must not replace. */
type PathOf = (name: string) => Promise<string>;

/** More than the length of any path, so that data whose path no longer exists sorts last. */
const RANK_OF_LOST_DATA = 10_000;

/**
 * A name that is neither a target nor inside one stays as it is, because the source lacks it.
 * @throws FleetError not-found, invalid
 */
export async function findTargets(
  names: readonly string[],
  source: Source,
  pathOf: PathOf,
): Promise<Targets> {
  const located: Located[] = [];
  for (const name of names.toSorted()) located.push({ name, path: await pathOf(name) });
  // This compares the names as text, as `/app/uploads` with `/app`, and follows no link.
  const isSpelledInside = (data: Located) =>
    located.some((outer) => isStrictlyWithin(data.name, outer.name));
  const outerNames = located
    .filter((data) => !isSpelledInside(data))
    .sort((a, b) => rankOf(a, source) - rankOf(b, source));

  const found: Targets = { targets: [], inside: {}, keptLinks: [], newLinks: {} };
  for (const data of outerNames) addName(found, data, source);
  for (const data of located.filter(isSpelledInside)) {
    await addInnerName(found, data, source, pathOf);
  }
  return found;
}

/**
 * Sorts outer folders before the folders inside them. Lost folders come last, and count by their
 * saved path, because only the source knows how they were nested. Of two names for one folder, the
 * name that the source has comes first.
 */
function rankOf({ name, path }: Located, source: Source): number {
  const savedPath = source.origins.get(name)?.from;
  const rank = exists(path) ? path.length : RANK_OF_LOST_DATA + (savedPath ?? path).length;
  // Ranks are whole numbers, so half a point only decides a tie.
  return savedPath ? rank : rank + 0.5;
}

/** The target that contains `path`. If several do, it is the one that was found last. */
const targetAround = (found: Targets, path: string): Target | undefined =>
  found.targets.findLast((target) => isWithin(path, target.path));

/**
 * The target that contained the data `origin` when it was saved, and the path at which that data
 * comes back with the target. Undefined if no target contained it.
 */
function savedInside(found: Targets, origin: Origin): { outer: Target; path: string } | undefined {
  const outer = found.targets.find((target) => isWithin(origin.from, target.from));
  return outer && { outer, path: outer.path + below(outer.from, origin.from) };
}

/** Adds a name as a target, or as a part of an earlier target. */
function addName(found: Targets, { name, path }: Located, source: Source): void {
  // Where the source has the name's data. Undefined if it has none under this name.
  const origin = source.origins.get(name);
  // The target that contains the data now, and the one that contained it when it was saved.
  const outerNow = targetAround(found, path);
  const saved = origin && savedInside(found, origin);

  if (outerNow && (!origin || outerNow.path === path || saved?.path === path)) {
    // The outer target's new data brings this name back: the name has no data of its own, or is the
    // same folder as the target, or lies where it lay when it was saved.
    found.inside[name] = outerNow.name;
    return;
  }
  if (!origin) throw source.lacks(name);
  if (saved && isFolder(name) && !exists(name)) {
    // The name was a link into the outer target, and the link is gone.
    found.inside[name] = saved.outer.name;
    found.newLinks[path] = saved.path;
    return;
  }
  if (saved?.outer.from === origin.from) {
    const titles = `${dataTitle(name)} and ${dataTitle(saved.outer.name)}`;
    throw new FleetError(
      "invalid",
      `${titles} were one folder, and are two now: replace one by a link to the other`,
    );
  }
  found.targets.push({ name, path, ...origin });
}

/**
 * Adds a name such as `/app/uploads`, while `/app` is replaced too. The path from the outer name to
 * the inner one can have a link, now or in the saved data.
 */
async function addInnerName(
  found: Targets,
  { name, path }: Located,
  source: Source,
  pathOf: PathOf,
): Promise<void> {
  const outer = found.targets.findLast((target) => isStrictlyWithin(name, target.name));
  if (!outer) return addName(found, { name, path }, source);
  const origin = source.origins.get(name);
  const inner = below(outer.name, name)!;
  // The first link on the way from the outer name to the inner one today, and the path to which a
  // link led the inner name when it was saved. Each is undefined without such a link.
  const presentLink = firstLink(outer.path, inner);
  const savedLinkTarget = source.linkTarget(name, outer);

  if (origin && presentLink !== undefined && !targetAround(found, path)) {
    // A link leads out of all targets now, so the data goes where the link leads.
    if (savedLinkTarget !== path) found.keptLinks.push(outer.path + presentLink);
    found.newLinks[outer.path + inner] = path;
    found.targets.push({ name, path, ...origin });
    return;
  }
  // The target whose new data includes this name's data.
  const container = savedLinkTarget === undefined ? outer : targetAround(found, savedLinkTarget);
  if (container) {
    found.inside[name] = container.name;
    return;
  }
  if (!origin) return;
  // The saved link led out of all targets, so the data returns to that place.
  const target = { name, path: await pathOf(savedLinkTarget!), ...origin };
  found.targets.push(target);
  found.newLinks[outer.path + inner] = target.path;
}
