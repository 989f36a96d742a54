import {
  type BuildTime,
  type CacheRecord,
  type CleanupFacts,
  dispensable,
  dispensableCache,
  type EngineImage,
} from "../core/cleanup.ts";
import {
  type EngineApi,
  engineCall,
  engineGet,
  filtersQuery,
} from "@/src/adapters/docker/engine.ts";
import { EngineError, isDiskFull } from "@/src/adapters/docker/engine_error.ts";
import { type EngineFolders, imageFolder } from "@/src/adapters/docker/image_folder.ts";
import { type EngineEvent, followEvents } from "@/src/adapters/docker/event_stream.ts";

/**
 * A cleanup continues until disk use is this far below the limit, so that the next image does not
 * start another cleanup.
 */
const MARGIN_PERCENT = 5;
const RECORDS_PER_CALL = 100;

export interface CleanupOptions extends Omit<CleanupFacts, "used"> {
  /** Start to remove images when this much of the disk is in use. */
  readonly percent: number;
  /** Runs first, because the build cache holds on to the layers of built images. */
  readonly cleanCache?: () => Promise<void>;
  readonly diskOf: (path: string) => { readonly free: number; readonly total: number };
}

/**
 * Removes images from an engine whose disk is nearly full. Returns the names of the removed images.
 */
export async function cleanImages(
  engine: EngineApi,
  { percent, diskOf, cleanCache, ...facts }: CleanupOptions,
  signal: AbortSignal,
): Promise<string[]> {
  const get = <T>(path: string) => engineGet<T>(engine, path, signal);
  const folder = imageFolder(await get<EngineFolders>("/info"));
  const usedPercent = () => {
    const { free, total } = diskOf(folder);
    return 100 * (1 - free / total);
  };
  if (usedPercent() < percent) return [];
  await cleanCache?.();
  const containers = await get<{ ImageID: string }[]>("/containers/json?all=true");
  const used = new Set(containers.map(({ ImageID }) => ImageID));
  const images = await get<EngineImage[]>("/images/json");
  const removed: string[] = [];
  for (const image of dispensable(images, { ...facts, used })) {
    const { Id, RepoTags, RepoDigests } = image;
    if (usedPercent() < percent - MARGIN_PERCENT) break;
    try {
      await removeImage(engine, image, signal);
      removed.push(RepoTags?.[0] ?? RepoDigests?.[0] ?? Id);
    } catch (error) {
      // Skip the image if the engine refuses to remove it. That happens when a new container uses
      // the image, or another image is based on it.
      if (!(error instanceof EngineError)) throw error;
    }
  }
  return removed;
}

/** Removes the build cache that only these builds of fleet have used. */
export async function cleanBuildCache(
  engine: EngineApi,
  { builds, nowMs }: { readonly builds: readonly BuildTime[]; readonly nowMs: number },
  signal: AbortSignal,
): Promise<void> {
  if (builds.length === 0) return;
  type Usage = { readonly BuildCache?: readonly CacheRecord[] | null };
  const { BuildCache } = await engineGet<Usage>(engine, "/system/df?type=build-cache", signal);
  const ids = dispensableCache(BuildCache ?? [], builds, nowMs);
  for (let at = 0; at < ids.length; at += RECORDS_PER_CALL) {
    // The engine takes one value for this filter, as a regular expression.
    const filters = filtersQuery({ id: [ids.slice(at, at + RECORDS_PER_CALL).join("|")] });
    await engineCall(engine, "POST", `/build/prune?all=true&${filters}`, { signal });
  }
}

/**
 * Removes an image, even if the disk is completely full. On a full disk, an engine with the classic
 * image store cannot save its list of image names, so the removal fails. Each failed attempt still
 * drops one of the image's names, and the engine deletes the layers once no name is left. This
 * function therefore retries once per name.
 */
async function removeImage(
  engine: EngineApi,
  { Id, RepoTags, RepoDigests }: EngineImage,
  signal: AbortSignal,
): Promise<void> {
  for (let names = (RepoTags?.length ?? 0) + (RepoDigests?.length ?? 0);; names--) {
    try {
      await engineCall(engine, "DELETE", `/images/${Id}?force=true`, { signal });
      return;
    } catch (error) {
      if (names === 0 || !isDiskFull(error)) throw error;
    }
  }
}

/**
 * Calls `onPull` with the image's name each time the engine pulls an image, until `signal` is
 * aborted. Pull events are the only way to notice that a user has pulled an image that was already
 * present.
 */
export async function followPulls(
  engine: EngineApi,
  onPull: (name: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const onEvent = ({ Actor }: EngineEvent) => {
    if (Actor?.ID) onPull(Actor.ID);
  };
  const filters = { type: ["image"], event: ["pull"] };
  await followEvents(engine, filters, { onEvent, onGap: () => {} }, signal);
}
