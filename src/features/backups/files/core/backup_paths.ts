/**
 * Translates between the paths that people know and the contents of a stack's backup. People write:
 * - `./data/a.txt`, as in the project, or the absolute path on the node;
 * - `uploads/a.txt` or `shop_uploads/a.txt`, with a volume's name;
 * - `/var/www/a.txt`, as in a container.
 *
 * A prefix chooses among several meanings: a service (`web:`), a replica (`db.2:`) or a node.
 */
import { FleetError } from "@/src/base/errors.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import { cleanPath, commonMounts, isFolder, isInside } from "@/src/model/data/task_data.ts";
import type { StackRecord } from "../../records/model/stack_backup.ts";
import type { BackupFile } from "../backup_files.model.ts";

export type SavedPart = StackRecord["Parts"][number];

/** The part's name in its snapshot. Its folder may have moved since. */
export const savedName = ({ Name, SavedAs = Name }: SavedPart): string => SavedAs;

/** `inner` is the path below the part: empty, or such as `/a/b.txt`. */
export interface InData {
  readonly kind: "data";
  readonly part: SavedPart;
  readonly inner: string;
}

/** A path on a node outside all data. The project's own files may have it. */
interface OnHost {
  readonly kind: "host";
  readonly path: string;
}

export type Meaning = InData | OnHost;

/** A mount of a service. `name` is absent if its source cannot be in a backup. */
interface ServiceMount {
  readonly service: string;
  readonly target: string;
  readonly name: string | undefined;
  /** The part of a volume that is mounted: empty for all of it, or such as `/a/b`. */
  readonly subpath: string;
}

export const isAtOrBelow = (path: string, folder: string): boolean =>
  path === folder || isInside(path, folder);

/** `shop_web` is `web` in the compose file. */
export const shortName = ({ Stack }: StackRecord, name: string): string =>
  name.startsWith(`${Stack}_`) ? name.slice(Stack.length + 1) : name;

/** A stack from the dashboard has no folder, so any path can stand for one. */
export const projectFolder = ({ Stack, State }: StackRecord): { Path: string; Home: string } =>
  State.Version?.Folder ?? { Path: `/${Stack}`, Home: "/root" };

function inProject(record: StackRecord, path: string): string {
  const { Path: folder, Home: home } = projectFolder(record);
  return cleanPath(absolutePath(path, { folder, home }));
}

/** `/a/b` for `a/b`, and empty for the top of a volume. */
const innerPath = (path: string): string => cleanPath(path).replace(/^\/$/, "");

function mountsOf({ State }: StackRecord): ServiceMount[] {
  return State.Services.flatMap(({ Name: service = "", TaskTemplate }) =>
    (TaskTemplate?.ContainerSpec?.Mounts ?? []).map((mount) => {
      const target = cleanPath(mount.Target ?? "");
      const [data] = commonMounts({ ContainerSpec: { Mounts: [mount] } });
      const subpath = innerPath(mount.VolumeOptions?.Subpath ?? "");
      return { service, target, name: data?.name, subpath };
    })
  );
}

/** Where containers see a part, such as `web:/var/www`. */
const mountsOfPart = (record: StackRecord, { Name }: SavedPart): string[] =>
  mountsOf(record).filter(({ name }) => name === Name)
    .map(({ service, target }) => `${shortName(record, service)}:${target}`);

/** A path on a node as the compose file would write it: relative, if it is in the project. */
export function projectPath(record: StackRecord, path: string): string {
  const written = record.State.Data.find(({ Source }) => Source === path)?.Path;
  const spelled = written === undefined ? path : inProject(record, written);
  const folder = projectFolder(record).Path;
  return isAtOrBelow(spelled, folder) ? `.${spelled.slice(folder.length)}` : written ?? path;
}

/** The path by which lists name a part. It has the node as its prefix if it is ambiguous without. */
export function pathOfPart(record: StackRecord, part: SavedPart): string {
  const plain = isFolder(part.Name) ? projectPath(record, part.Name) : part.Name;
  const others = meaningsOf(record, plain)
    .filter((meaning) => meaning.kind === "host" || meaning.part !== part);
  return others.length === 0 ? plain : `${part.Node}:${plain}`;
}

/** The record does not say whether a mounted path is a file or a folder. */
export function describePart(record: StackRecord, part: SavedPart): BackupFile {
  const Path = pathOfPart(record, part);
  const Type = isFolder(part.Name) ? "mount" : "folder";
  return { Name: Path, Type, Path, Mounts: mountsOfPart(record, part) };
}

/**
 * @throws FleetError invalid if the path has several meanings
 * @returns undefined if the prefix or the mount has no data in the backup
 */
export function resolvePath(record: StackRecord, given: string): Meaning | undefined {
  const meanings = meaningsOf(record, given);
  if (meanings.length <= 1) return meanings[0];
  const choices = meanings.map((meaning) =>
    meaning.kind === "host"
      ? projectPath(record, meaning.path)
      : pathOfPart(record, meaning.part) + meaning.inner
  );
  throw severalMeanings(given, choices);
}

export const severalMeanings = (given: string, choices: readonly string[]): FleetError =>
  new FleetError(
    "invalid",
    `${given} has several meanings: write SERVICE:PATH, or one of ${choices.join(", ")}`,
  );

/** What a prefix limits a path to. Without `services`, the path is none in a container. */
interface Scope {
  readonly path: string;
  readonly parts: readonly SavedPart[];
  readonly services: readonly string[];
  readonly isInContainer: boolean;
}

export function scopeOf(record: StackRecord, given: string): Scope {
  const { Parts, State } = record;
  const all = State.Services.map(({ Name = "" }) => Name);
  const [, prefix, path = ""] = /^([\w.-]+):(.+)$/s.exec(given) ?? [];
  const isNamed = (name: string) => name === prefix || shortName(record, name) === prefix;

  const services = all.filter(isNamed);
  if (services.length > 0) {
    return { path, parts: partsOfServices(Parts, services), services, isInContainer: true };
  }
  const slot = Parts.flatMap(({ Slots }) => Slots).find(isNamed);
  if (slot !== undefined) {
    const parts = Parts.filter(({ Slots }) => Slots.includes(slot));
    return { path, parts, services: [serviceOfSlot(slot)], isInContainer: true };
  }
  const parts = Parts.filter(({ Node }) => Node === prefix);
  if (parts.length > 0) return { path, parts, services: [], isInContainer: false };
  return { path: given, parts: Parts, services: all, isInContainer: false };
}

/** Of several parts with one name, only those that the services use, if that is known. */
function partsOfServices(parts: readonly SavedPart[], services: readonly string[]): SavedPart[] {
  const isUsed = ({ Slots }: SavedPart) =>
    Slots.some((slot) => services.includes(serviceOfSlot(slot)));
  const usedNames = parts.filter(isUsed).map(({ Name }) => Name);
  return parts.filter((part) => isUsed(part) || !usedNames.includes(part.Name));
}

function meaningsOf(record: StackRecord, given: string): Meaning[] {
  const scope = scopeOf(record, given);
  if (!isFolder(scope.path)) return relativeMeanings(record, scope);
  const path = cleanPath(scope.path);
  const inContainers = scope.services.flatMap((service) =>
    containerMeanings(record, scope, service, path)
  );
  if (scope.isInContainer) return distinct(inContainers);
  const onHost = hostMeanings(scope.parts, path);
  const isData = onHost.some(({ kind }) => kind === "data");
  return distinct(
    isData || inContainers.length === 0 ? [...inContainers, ...onHost] : inContainers,
  );
}

function relativeMeanings(record: StackRecord, { path, parts }: Scope): Meaning[] {
  const [first = "", ...rest] = path.split("/");
  const withName = (name: string) => parts.filter(({ Name }) => Name === name);
  const exact = withName(first);
  const volumes = exact.length > 0 ? exact : withName(`${record.Stack}_${first}`);
  if (volumes.length > 0) {
    const inner = innerPath(rest.join("/"));
    return volumes.map((part) => ({ kind: "data", part, inner }));
  }
  // A folder such as `./data` can lie elsewhere on its node, as after a deployment from a laptop.
  const spelled = inProject(record, path);
  const [nearest] = record.State.Data
    .flatMap(({ Path, Source }) => Path ? [{ folder: inProject(record, Path), Source }] : [])
    .filter(({ folder }) => isAtOrBelow(spelled, folder))
    .toSorted((a, b) => b.folder.length - a.folder.length)
    .filter(({ Source }) => parts.some(({ Name }) => isAtOrBelow(Source, Name)));
  return hostMeanings(
    parts,
    nearest ? nearest.Source + spelled.slice(nearest.folder.length) : spelled,
  );
}

/** The innermost mount around the path decides, as it does in the container. */
function containerMeanings(
  record: StackRecord,
  { parts }: Scope,
  service: string,
  path: string,
): Meaning[] {
  const [mount] = mountsOf(record)
    .filter((mount) => mount.service === service && isAtOrBelow(path, mount.target))
    .toSorted((a, b) => b.target.length - a.target.length);
  if (mount?.name === undefined) return [];
  const inner = mount.subpath + path.slice(mount.target.length);
  const usable = partsOfServices(parts, [service]);
  if (isFolder(mount.name)) return hostMeanings(usable, mount.name + inner);
  return usable.filter(({ Name }) => Name === mount.name)
    .map((part) => ({ kind: "data", part, inner }));
}

/**
 * The paths of the other data that a container sees below a folder: a volume on `/www/uploads` is
 * below `/www`, and is a part of its own. Empty unless `given` is a path in a container.
 */
export function dataMountedBelow(record: StackRecord, given: string): string[] {
  const scope = scopeOf(record, given);
  if (!isFolder(scope.path)) return [];
  const folder = cleanPath(scope.path);
  const dataAt = (service: string, path: string): InData[] =>
    containerMeanings(record, scope, service, path).filter((meaning) => meaning.kind === "data");

  const paths = mountsOf(record)
    .filter(({ service, target }) => scope.services.includes(service) && isInside(target, folder))
    .flatMap(({ service, target }) => {
      const [outer] = dataAt(service, folder);
      if (!outer) return [];
      const isInOuter = ({ part, inner }: InData) =>
        part === outer.part && isAtOrBelow(inner, outer.inner);
      return dataAt(service, target).filter((data) => !isInOuter(data));
    })
    .map(({ part, inner }) => pathOfPart(record, part) + inner);
  return [...new Set(paths)];
}

/** The path in the innermost folder of data around it, on each node that has this folder. */
function hostMeanings(parts: readonly SavedPart[], path: string): Meaning[] {
  const around = parts.filter(({ Name }) => isAtOrBelow(path, Name));
  if (around.length === 0) return [{ kind: "host", path }];
  const longest = Math.max(...around.map(({ Name }) => Name.length));
  return around.filter(({ Name }) => Name.length === longest)
    .map((part) => ({ kind: "data", part, inner: path.slice(longest) }));
}

const distinct = (meanings: readonly Meaning[]): Meaning[] => [
  ...new Map(meanings.map((meaning) => [JSON.stringify(meaning), meaning])).values(),
];
