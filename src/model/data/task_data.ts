/**
 * Finds the data that a task keeps on its node: local volumes, and folders from bind mounts.
 * Placement, backups and moves all begin with this list.
 */
import type { Mount } from "../containers/container_spec.ts";
import type { TaskSpec } from "../services/service_spec.ts";
import type { Task } from "../tasks/task.ts";
import { expand } from "../tasks/task_template.ts";
import { cleanPath, isDataName, isFolder, mayHoldData } from "./data_names.ts";
import { perObject } from "../../base/per_object.ts";

export {
  cleanPath,
  isDataName,
  isFolder,
  isInside,
  isScratch,
  isUnlisted,
  nameBatches,
  overlaps,
} from "./data_names.ts";
export { dataTitle } from "./data_title.ts";

export interface DataMount {
  /** A volume's name, or a folder's absolute path. */
  readonly name: string;
  /** The path in the container. */
  readonly target: string;
  readonly writes: boolean;
}

/** Fills in the templates of a source, as in `db-{{.Task.Slot}}`. Undefined if it cannot. */
type ExpandSource = (source: string) => string | undefined;

/** Templates are expanded without a node, because sources that name the node are left out. */
const NO_NODE = { id: "", hostname: "", architecture: "", os: "" };
/** Matches placeholders that give each task separate data. */
const PER_TASK = /\.Task\.(ID|Name)/;
/** Matches placeholders that give each node separate data, which ties no task to a node. */
const PER_NODE = /\.Node\./;

/**
 * The task's volumes and folders that are on the node itself. Leaves out sockets, system files,
 * volumes of other drivers and network file systems. Only the node can tell whether a folder is on
 * a network file system.
 */
export function dataMounts(task: Task): DataMount[] {
  const mounts = task.Spec.ContainerSpec?.Mounts;
  if (!mounts?.length) return [];
  if (!hasTemplates(mounts)) return commonMounts(task.Spec);
  return mountsOf(mounts, (source) => {
    try {
      return expand(source, task, NO_NODE);
    } catch {
      // The template is invalid: the node refuses the task and gives the reason.
      return undefined;
    }
  });
}

/** The names of {@link dataMounts}. */
export const dataNames = (task: Task): string[] => dataMounts(task).map(({ name }) => name);

/** Like {@link dataMounts}, for the data that has the same name in all tasks of a service. */
export function commonMounts(spec: TaskSpec | undefined): DataMount[] {
  const mounts = spec?.ContainerSpec?.Mounts;
  return mounts?.length ? [...withoutTemplates(mounts)] : [];
}

/**
 * The writable folders that {@link commonMounts} leaves out because they are inside another one.
 * They matter because a symbolic link can lead out of the outer folder.
 */
export function innerMounts(spec: TaskSpec | undefined): readonly DataMount[] {
  const mounts = spec?.ContainerSpec?.Mounts;
  return mounts && mounts.length > 1 ? innerOf(mounts) : [];
}

/**
 * Finds the inner folders. Each counts as data if it is the only mount, but is left out of the
 * whole list because a writable folder around it is mounted too.
 */
const innerOf = perObject((mounts: readonly Mount[]) => {
  const outer = new Set(withoutTemplates(mounts).map(({ name }) => name));
  return mounts.flatMap((mount) => withoutTemplates([mount]))
    .filter(({ name, writes }) => writes && !outer.has(name));
});

const isTemplate = (source: string | undefined): boolean => source?.includes("{{") ?? false;

const hasTemplates = perObject((mounts: readonly Mount[]) =>
  mounts.map(localSource).some(isTemplate)
);
const withoutTemplates = perObject((mounts: readonly Mount[]) =>
  mountsOf(mounts, (source) => isTemplate(source) ? undefined : source)
);

/** The mounts that hold data, each name once, and the writable ones first. */
function mountsOf(mounts: readonly Mount[], expandSource: ExpandSource): DataMount[] {
  const found = mounts
    .map((mount) => dataMountOf(mount, expandSource))
    .filter((mount) => mount !== undefined)
    .sort((a, b) => Number(b.writes) - Number(a.writes));
  const written = new Set(found.filter(({ writes }) => writes).map(({ name }) => name));
  const byName = new Map<string, DataMount>();
  for (const mount of found) {
    // A folder inside another of the task's folders is copied and moved as a part of that folder.
    if (byName.has(mount.name) || hasAncestorIn(written, mount.name)) continue;
    byName.set(mount.name, mount);
  }
  return [...byName.values()];
}

function dataMountOf(
  mount: Mount,
  expandSource: ExpandSource,
): DataMount | undefined {
  const source = localSource(mount);
  if (!source || PER_TASK.test(source) || PER_NODE.test(source)) return undefined;
  const expanded = expandSource(source);
  if (expanded === undefined) return undefined;
  const name = isFolder(expanded) ? cleanPath(expanded) : expanded;
  if (!isDataName(name)) return undefined;
  return { name, target: mount.Target ?? "", writes: !mount.ReadOnly };
}

function hasAncestorIn(folders: ReadonlySet<string>, path: string): boolean {
  const slashes = [...path.matchAll(/\//g)];
  return slashes.some((slash) => folders.has(path.slice(0, slash.index)));
}

/** The volume or path that a mount uses on its node. Undefined if the data is elsewhere. */
function localSource({ Type = "bind", Source = "", VolumeOptions }: Mount): string | undefined {
  if (Type === "bind") return isFolder(Source) ? Source : undefined;
  const { Name: driver = "", Options = {} } = VolumeOptions?.DriverConfig ?? {};
  const isLocalVolume = Type === "volume" && (driver === "" || driver === "local");
  if (!isLocalVolume) return undefined;
  if (Object.keys(Options).length > 0) return boundFolder(Options);
  return isFolder(Source) ? undefined : Source;
}

/** A volume with the options `o=bind` and `device=PATH` stands for that folder. */
function boundFolder(options: Readonly<Record<string, string>>): string | undefined {
  const { o: mountOptions = "", device = "" } = options;
  const isBind = /(^|,)r?bind(,|$)/.test(mountOptions);
  return isBind && isFolder(device) ? device : undefined;
}

/**
 * The sources of the mounts to which an old task and its successor would both write. Network file
 * systems and other drivers count here, because two writers damage a database anywhere.
 */
export function writtenSources(spec: TaskSpec | undefined): string[] {
  const mounts = spec?.ContainerSpec?.Mounts ?? [];
  return mounts.map(writtenSource).filter((source) => source !== undefined);
}

/** Undefined if the mount is read-only, or if a task's successor does not get its files. */
function writtenSource(mount: Mount): string | undefined {
  const { Type = "bind", Source = "", ReadOnly, VolumeOptions } = mount;
  if (ReadOnly || Source === "" || PER_TASK.test(Source)) return undefined;
  if (Type === "bind") {
    const path = cleanPath(Source);
    return mayHoldData(path) ? path : undefined;
  }
  const isInMemory = VolumeOptions?.DriverConfig?.Options?.type === "tmpfs";
  const outlastsTask = Type === "cluster" || (Type === "volume" && !isInMemory);
  return outlastsTask ? localSource(mount) ?? Source : undefined;
}
