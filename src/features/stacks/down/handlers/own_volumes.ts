/** Finds the volumes of a stack that `fleet down --volumes` tries to delete. */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { isFolderEntry } from "../../records/core/data_entries.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { declaredVolumes } from "../../records/core/data_list.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { dataOfStack, replicaVolumes, wasOwnedBy } from "../../data/core/own_data.ts";
import { desiredByVersion } from "../../data/file_data.handlers.ts";
import { isVolumeName } from "@/src/model/data/volume.ts";
import { cloneOf, ownDataName } from "@/src/model/stacks/clone.ts";

export interface OwnVolume {
  readonly name: string;
  /** Whether the volume stands for a host folder (`o: bind`). The folder stays as it is. */
  readonly isBound: boolean;
}

/**
 * The named and anonymous volumes of the stack's newest file, of its running services, and of its
 * one-off containers. Of a stack that was removed, the volumes in `inFile` that it has used.
 * @param chosen the names of the services; an empty list means all
 * @param inFile if it is given, no other volume counts
 */
export async function ownVolumes(
  parts: RouteParts,
  stack: string,
  chosen: readonly string[],
  inFile: readonly string[] | undefined,
  signal: AbortSignal,
): Promise<OwnVolume[]> {
  const { own, person } = parts;
  const { value: stored } = await own.read((view) => ({
    clone: cloneOf(view, stack),
    version: currentVersion(view, stack),
    runningSpecs: servicesOf(view, stack).map(({ Spec }) => Spec),
    listedVolumes: view.get("stack", stack)?.Data.filter((entry) => !isFolderEntry(entry)) ?? [],
    oneOffVolumes: view.get("stack", stack)?.OneOffVolumes ?? [],
    usedData: dataOfStack(view, stack)
      .map(({ Name }) => ({ name: Name, isOwned: wasOwnedBy(view, stack, Name) })),
  }), signal);
  const { clone } = stored;
  const only = clone ? inFile?.map((name) => ownDataName(clone, name)) : inFile;
  const desired = stored.version && await desiredByVersion(parts, stored.version);
  const isWholeStack = chosen.length === 0;
  const specs = [...stored.runningSpecs, ...desired?.services ?? []]
    .filter(({ Name = "" }) => isWholeStack || chosen.includes(Name));

  // If several sources name a volume, the last source decides whether it is bound.
  const isBoundByName = new Map<string, boolean>();
  const isRemoved = !stored.version && stored.runningSpecs.length === 0;
  if (isRemoved && only) {
    // The request could name an external volume, which only an administrator may delete.
    const isRestricted = person !== undefined && person.role !== "administrator";
    for (const { name, isOwned } of stored.usedData) {
      if (isVolumeName(name) && (isOwned || !isRestricted)) isBoundByName.set(name, false);
    }
  }
  // The volumes of one-off containers belong to no service, so `chosen` cannot select them.
  if (only || isWholeStack) {
    for (const { Name, IsBound } of stored.oneOffVolumes) isBoundByName.set(Name, IsBound);
  }
  // The stack's list of data has the names of the anonymous volumes.
  for (const { Service, Source, Replicas = {} } of stored.listedVolumes) {
    if (!specs.some(({ Name }) => Name === Service)) continue;
    for (const name of [Source, ...Object.values(Replicas)]) isBoundByName.set(name, false);
  }
  for (const [name, isBound] of specs.flatMap((spec) => declaredVolumes(spec, stack))) {
    isBoundByName.set(name, isBound);
  }
  for (const { name } of desired?.externalVolumes ?? []) isBoundByName.delete(name);

  const names = [...isBoundByName.keys()].filter((name) => only?.includes(name) ?? true);
  const { value: ofReplicas } = await own.read((view) => replicaVolumes(view, names), signal);
  return [...new Set([...names, ...ofReplicas])].sort()
    .map((name) => ({ name, isBound: isBoundByName.get(name) ?? false }));
}
