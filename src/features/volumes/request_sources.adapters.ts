/**
 * A node's entry point for the leader's requests to replace data. It hands each step to the code
 * for the request's source: a checkpoint, data received from another node, set-aside data or a
 * backup.
 */
import { checkAsideMounts } from "./set_aside/adapters/entries.ts";
import type { PartResult, ReplaceRequest, ReplaceStep } from "./replace/model/replacement.ts";
import type { Checkpoints } from "./checkpoints/adapters/checkpoints.ts";
import { refuseHostWrites } from "./replace/adapters/host_writers.ts";
import { pathsThatStay } from "./replace/adapters/inner_folders.ts";
import { isWithin } from "./disks/adapters/byte_paths.ts";
import { keptSource } from "./kept/adapters/kept_source.ts";
import type { NodeVolumes } from "./node_volumes/node_volumes.adapters.ts";
import {
  asSaved,
  checkLinks,
  newerParts,
  withPresentNames,
} from "./replace/adapters/requested_parts.ts";
import type { Source } from "./replace/adapters/source.ts";

export interface Sources {
  readonly volumes: NodeVolumes;
  readonly checkpoints: Checkpoints;
  /** Opens the snapshots that the request names. */
  readonly openBackup: (request: ReplaceRequest, signal: AbortSignal) => Promise<Source>;
}

/**
 * Takes one step, and returns a result for each of the request's `parts` (volumes and folders).
 * @throws FleetError invalid without room or consent; conflict while the data is in use; not-found
 */
export async function replaceStep(
  sources: Sources,
  step: ReplaceStep,
  request: ReplaceRequest,
  caller: AbortSignal,
): Promise<PartResult[]> {
  const pathOf = (name: string) => sources.volumes.received.replacer.pathOf(name, caller);
  const newer = step === "drop" ? [] : await newerParts(request.parts, pathOf, caller);
  if (newer.length === 0) return await replaceParts(sources, step, request, caller);
  const parts = request.parts.filter(({ name }) => !newer.includes(name));
  const replaced = parts.length > 0
    ? await replaceParts(sources, step, { ...request, parts }, caller)
    : [];
  const staying = newer.map((name): PartResult => ({
    name,
    bytes: 0,
    kept: "whole",
    isNewer: true,
  }));
  return [...replaced, ...staying];
}

async function replaceParts(
  sources: Sources,
  step: ReplaceStep,
  request: ReplaceRequest,
  caller: AbortSignal,
): Promise<PartResult[]> {
  const { volumes, checkpoints } = sources;
  const { at, source: kind, parts, access, mayOverwrite, repository = access?.url } = request;
  const names = parts.map((part) => part.name);
  const isBeforeStop = step === "plan" || step === "stage";
  const pathOf = (name: string) => volumes.received.replacer.pathOf(name, caller);
  const ofOtherApps = await pathsThatStay(request.ofOtherApps ?? [], pathOf);
  if (isBeforeStop) {
    // The cluster cannot stop a container outside its services, so the app must not stop in vain.
    for (const name of names) await volumes.refuseStrangers(name, caller, ofOtherApps);
  }
  if (kind === "checkpoint") return await checkpoints.replace(step, request, caller);
  // This adopts the data of a move, or the standby copies.
  if (kind === "incoming" || kind === "copies") {
    return await volumes.received.adoptAll(step, kind, {
      ...request,
      pathsOfOtherApps: ofOtherApps,
    }, caller);
  }
  // The source is set-aside data or a backup. The cluster cannot stop a host's program either.
  if (isBeforeStop) {
    const writes = await volumes.hostWrites(names, caller);
    refuseHostWrites(writes.filter(({ path }) => !ofOtherApps.some((top) => isWithin(path, top))));
  }
  const saved = { ...request, parts: asSaved(parts) };
  const openSource = (signal: AbortSignal) =>
    kind === "aside" ? openKeptTrees(volumes, saved, signal) : sources.openBackup(saved, signal);
  return await volumes.received.restore(step, {
    at,
    names,
    mayOverwrite,
    repository,
    projects: request.projects,
    pathsOfOtherApps: ofOtherApps,
    checkLinks: () => checkLinks(parts, pathOf),
    source: async (signal) => withPresentNames(await openSource(signal), parts),
    sourceKey: kind === "repository" ? JSON.stringify([access, parts]) : undefined,
    labelsOf: (name) => parts.find((part) => part.name === name)?.labels,
    // Files that equal the restored ones stay in place.
    compares: true,
  }, caller);
}

async function openKeptTrees(
  volumes: NodeVolumes,
  { parts }: ReplaceRequest,
  signal: AbortSignal,
): Promise<Source> {
  // This finishes interrupted replacements, and returns the path of fleet's own folder.
  const ownFolder = await volumes.received.replacer.swaps.ownFolderAfterRecovery(signal);
  // This finds the mounts that do not answer, so that reading the set-aside data cannot hang.
  await checkAsideMounts(ownFolder);
  // `version` is the time at which the data was set aside.
  const ids = new Map(parts.map(({ name, version }) => [name, `${name}@${version}`]));
  return keptSource(ownFolder, ids);
}
