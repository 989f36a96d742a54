/** Finds the files and folders of a project that a stack's backup saves besides the data. */
import {
  commonMounts,
  isDataName,
  isFolder,
  isInside,
  writtenSources,
} from "@/src/model/data/task_data.ts";
import { matchingOriginals } from "@/src/model/project_files/originals.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Location } from "@/src/features/volumes/inventory/core/cover.ts";
import { servicesOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";
import { isOnNoNode } from "../../records/model/project_folder.ts";

/** Whether the node's files count now. */
export type IsReachable = (nodeId: string) => boolean;

/**
 * The paths in the project's folder that the stack only reads, and the data of inactive profiles
 * that no task has used. Each is on one node, and they are sorted.
 * @param data the names of the stack's data, which covers the paths inside it
 */
export function projectParts(
  view: View,
  stack: string,
  data: readonly string[],
  isReachable: IsReachable,
): StackPart[] {
  const version = versionInUse(view, stack);
  const folder = version?.Folder?.Path ?? "";
  if (!version || isOnNoNode(version) || !isDataName(folder)) return [];
  const services = servicesOf(view, stack);
  const mounted = services.length === 0
    ? deployedPaths(version, isReachable)
    : services.flatMap((service) => pathsOfService(view, version, service, isReachable));
  const written = [...data, ...services.flatMap(({ Spec }) => writtenSources(Spec.TaskTemplate))];
  // `$PWD` can name the folder through a link.
  const pwd = version.Project?.Variables.find(({ Name }) => Name === "PWD")?.Value || folder;
  const isOfProject = (name: string) =>
    !isFolder(name) || isWithin(name, folder) || isWithin(name, pwd);
  const files = [
    ...mounted.filter(({ Name }) => isFolder(Name)),
    ...inactiveMounts(view, version, isReachable),
  ]
    .filter(({ Name }) => isDataName(Name) && isOfProject(Name))
    .filter(({ Name }) => !written.some((name) => isWithin(Name, name)) && !hasWriter(view, Name));
  return [...Map.groupBy(files, ({ Name }) => Name).values()]
    .map(([first]) => ({ ...first!, Slots: [] }))
    .sort((a, b) => a.Name < b.Name ? -1 : 1);
}

/** The service's read-only mounts, and the originals of its copies. */
export const pathsReadBy = (service: Service): string[] => [
  ...readOnlyMounts(service),
  ...originalPaths(service),
];

const readOnlyMounts = ({ Spec }: Service): string[] =>
  commonMounts(Spec.TaskTemplate).filter(({ writes }) => !writes).map(({ name }) => name);

const originalPaths = ({ Originals, Spec }: Service): string[] =>
  matchingOriginals(Originals, Spec.TaskTemplate?.ContainerSpec).map(({ Source }) => Source);

const isWithin = (path: string, folder: string): boolean => isInside(`${path}/`, folder);

const hasWriter = (view: View, path: string): boolean =>
  servicesMounting(view, path).some(({ Spec }) => writtenSources(Spec.TaskTemplate).includes(path));

function pathsOfService(
  view: View,
  version: Version,
  service: Service,
  isReachable: IsReachable,
): Location[] {
  const taskNodes = [...view.tasksOfService(service.ID)]
    .filter(({ DesiredState }) => DesiredState === "running")
    .flatMap(({ NodeID }) => NodeID || []);
  const projectNode = version.Folder?.Origin?.Node ?? "";
  const hasLeft = taskNodes.length > 0 && !taskNodes.includes(projectNode);
  const mountNode = hasLeft ? taskNodes[0]! : projectNode;
  // A service that has left a silent node runs on copies, which the backup's record has.
  const originalNode = service.Originals?.NodeID ?? "";
  const hasOriginals = taskNodes.length === 0
    ? isReachable(originalNode)
    : taskNodes.includes(originalNode) || isReady(view, originalNode);
  return [
    ...readOnlyMounts(service).map((Name) => ({ Name, NodeID: mountNode })),
    ...hasOriginals ? originalPaths(service).map((Name) => ({ Name, NodeID: originalNode })) : [],
  ].filter(({ NodeID }) => view.get("node", NodeID));
}

/** What a task has used has a record, which says whose data it is. */
function inactiveMounts(view: View, { Folder }: Version, isReachable: IsReachable): Location[] {
  const { InactiveMounts = [], Node: NodeID = "", IsTrusted } = Folder!.Origin ?? {};
  if (!IsTrusted || !isReachable(NodeID)) return [];
  return InactiveMounts.filter((name) => {
    const volume = view.get("volume", name);
    if (volume?.Places.some(({ Users }) => Users?.length)) return false;
    const place = placeOn(volume, NodeID);
    return isFolder(name) || (place?.Filled && !place.GoneAt && !place.Shared);
  }).map((Name) => ({ Name, NodeID }));
}

/** A stack that is down has no specs. Its version names the paths, if its author may mount them. */
function deployedPaths(version: Version, isReachable: IsReachable): Location[] {
  const { Paths = [], Origin } = version.Folder!;
  const NodeID = Origin?.Node ?? "";
  if (!Origin?.IsTrusted || !isReachable(NodeID)) return [];
  return [...Paths.map(({ Source }) => Source), ...secretAndConfigFiles(version)]
    .map((Name) => ({ Name, NodeID }));
}

/** `Access` lists these files, the texts that the version has itself, and the folders above all. */
function secretAndConfigFiles({ Folder, Project, Overrides = [] }: Version): string[] {
  const { Path: folder, Paths = [], Origin } = Folder!;
  const listed = Origin?.OnDisk?.Access.map(({ Path }) => Path) ?? [];
  const texts = [
    Origin?.File,
    ".env",
    ...Overrides,
    ...Project?.Files.map(({ Name }) => Name) ?? [],
  ]
    .map((name) => `${folder}/${name}`);
  const known = [...listed, ...texts, ...Paths.map(({ Source }) => Source)];
  return listed.filter((path) =>
    !texts.includes(path) && !known.some((inner) => isInside(inner, path))
  );
}
