/**
 * A move empties a folder on its source, and replaces it on its target, as a failover does.
 * These rules protect the projects and the other apps' data inside that folder.
 */
import { FleetError } from "@/src/base/errors.ts";
import { currentUses, stackOfUse } from "@/src/core/data/location/current_data.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { isFolder, isInside } from "@/src/model/data/task_data.ts";
import type { Volume, VolumeMove } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import { stackLookups } from "../../jobs/stack_lookups.model.ts";

type Route = Pick<VolumeMove, "From" | "To">;

/** The `owner` is a stack, or a service outside all stacks. */
interface OwnedFolder {
  readonly path: string;
  readonly owner: string;
}

const isAtOrInside = (path: string, folder: string): boolean => isInside(`${path}/`, folder);

/** The rest of `path` below the data `name`, by that name or behind its link; undefined outside. */
function pathIn(view: View, name: string, path: string, nodeId: string): string | undefined {
  const realPath = placeOn(view.get("volume", name), nodeId)?.Path ?? name;
  const outer = [name, realPath].find((folder) => isFolder(folder) && isAtOrInside(path, folder));
  return outer && path.slice(outer.length);
}

/** The folders of this node from which stacks were deployed. */
const projectsOn = (view: View, nodeId: string): OwnedFolder[] =>
  stackLookups(view)?.projectsOn(view, nodeId) ?? [];

/** The apps that keep this data on the node, also while they are down. */
function ownersOf(view: View, volume: Volume | undefined, nodeId: string): string[] {
  return currentUses(view, volume, nodeId)
    .map((use) => stackOfUse(view, use) ?? serviceOfSlot(use.Slot));
}

function dataFoldersOn(view: View, nodeId: string, except: readonly string[]): OwnedFolder[] {
  const exists = (app: string) =>
    stackLookups(view)?.mountsOf(view, app) ?? view.byName("service", app);
  return [...view.all("volume")]
    .filter(({ ID }) => isFolder(ID) && !except.includes(ID))
    .flatMap((volume) => {
      const { Path: path = volume.ID, GoneAt } = placeOn(volume, nodeId) ?? {};
      const owners = GoneAt ? [] : ownersOf(view, volume, nodeId).filter(exists);
      return owners.map((owner) => ({ path, owner }));
    });
}

/** The folder of another app at the path `inner` of the data `name`. */
interface InnerFolder {
  readonly name: string;
  readonly inner: string;
  readonly owner: string;
}

/**
 * The folders of other apps that the data `names` has on the node `nodeId`.
 * @param usedOn the node on which the data's own apps use it
 */
export function foldersOfOthers(
  view: View,
  names: readonly string[],
  { nodeId, usedOn }: { readonly nodeId: string; readonly usedOn: string },
): InnerFolder[] {
  if (!names.some(isFolder)) return [];
  const ownApps = names.flatMap((name) => ownersOf(view, view.get("volume", name), usedOn));
  const projects = projectsOn(view, nodeId);
  // Several stacks can be deployed from one folder.
  const ownPaths = projects.filter(({ owner }) => ownApps.includes(owner)).map(({ path }) => path);
  const others = [...projects, ...dataFoldersOn(view, nodeId, names)]
    .filter(({ owner, path }) => !ownApps.includes(owner) && !ownPaths.includes(path));
  return others.flatMap(({ path, owner }) =>
    names.flatMap((name) => {
      const inner = pathIn(view, name, path, nodeId);
      return inner === undefined ? [] : { name, inner, owner };
    })
  );
}

/** @throws FleetError conflict if the moving data has a folder of another app, on either node */
export function checkNoOtherApp(view: View, moving: readonly string[], { From, To }: Route): void {
  for (const nodeId of [From, To]) {
    const [folder] = foldersOfOthers(view, moving, { nodeId, usedOn: From });
    if (!folder) continue;
    const { name, inner, owner } = folder;
    const node = nameOfNode(view, nodeId);
    throw new FleetError(
      "conflict",
      `${name}${inner} on ${node} belongs to ${owner}, and a move of ${name} would take it away: mount only the folders that should move`,
    );
  }
}

/**
 * Those of the data of one move that keep their files on its source, because `fleet up` needs them
 * there: a folder with a project, and the data inside it.
 */
export function stayingWithProject(view: View, moved: readonly string[], from: string): string[] {
  if (!moved.some(isFolder)) return [];
  const projects = projectsOn(view, from);
  const outer = moved.filter((name) =>
    projects.some(({ path }) => pathIn(view, name, path, from) !== undefined)
  );
  return moved.filter((name) => outer.some((folder) => isAtOrInside(name, folder)));
}

/** The warning about {@link stayingWithProject}; undefined if nothing stays. */
export function projectWarning(
  view: View,
  moved: readonly string[],
  from: string,
): string | undefined {
  const [folder] = stayingWithProject(view, moved, from).sort();
  const node = nameOfNode(view, from);
  return folder &&
    `${folder} has the project, so it also stays on ${node}; edits on ${node} no longer reach the app`;
}
