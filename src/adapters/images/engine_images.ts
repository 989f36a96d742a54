import { dirname } from "node:path";
import { messageOf } from "../../base/errors.ts";
import { unreadableImage, usesContainerd } from "../../model/local_image.ts";
import type { LocalImage, PackedImage } from "../../model/local_image.ts";
import { engineJson } from "../docker/engine.ts";
import type { EngineApi } from "../docker/engine.ts";
import type { BlobStore } from "./blob_store.ts";
import { CLASSIC_DRIVER } from "./classic_store.ts";
import type { ClassicStore } from "./classic_store.ts";
import { blobPath, openPackedImage, storeDownloading } from "./containerd_store.ts";

/**
 * Timeout for checking and linking the layers of one image. It must be short: the engine's request
 * for the manifest is held during this work, and containerd gives up after 30 seconds.
 */
const LINK_MS = 10_000;

interface EngineInfo {
  readonly Driver: string;
  readonly DriverStatus?: readonly (readonly string[])[] | null;
  readonly DockerRootDir: string;
}

/**
 * Locates an image in the engine's data folder. Works with both of Docker's image stores.
 * @throws FleetError unimplemented if the image cannot be read from that folder
 */
export async function openEngineImage(
  engine: EngineApi,
  classic: ClassicStore,
  reference: string,
  signal: AbortSignal,
): Promise<LocalImage | PackedImage> {
  const get = <T>(path: string) => engineJson<T>(engine, "GET", path, { signal });
  try {
    const { Driver, DriverStatus, DockerRootDir } = await get<EngineInfo>("/info");
    const { Id } = await get<{ Id: string }>(`/images/${reference}/json`);
    if (usesContainerd(DriverStatus)) return await openPackedImage(DockerRootDir, Id);
    if (Driver !== CLASSIC_DRIVER) throw new Error(`its storage driver is ${Driver}`);
    return await classic.open(DockerRootDir, Id);
  } catch (error) {
    signal.throwIfAborted();
    throw unreadableImage(messageOf(error));
  }
}

/**
 * If containerd is pulling `manifest`, hard-links this node's copies of `layers` into containerd's
 * store. containerd then skips the download of those layers. Never fails.
 */
export async function linkIntoEngine(
  engine: EngineApi,
  files: BlobStore,
  manifest: string,
  layers: readonly string[],
  canceled: AbortSignal,
): Promise<void> {
  const signal = AbortSignal.any([canceled, AbortSignal.timeout(LINK_MS)]);
  try {
    const { DockerRootDir } = await engineJson<EngineInfo>(engine, "GET", "/info", { signal });
    const store = await storeDownloading(DockerRootDir, manifest);
    if (store === undefined) return;
    for (const layer of layers) {
      const path = blobPath(store, layer);
      // An empty store does not have this folder yet.
      await Deno.mkdir(dirname(path), { recursive: true, mode: 0o755 });
      await files.link(layer, path, signal).catch(() => signal.throwIfAborted());
    }
  } catch {
    // Ignore the error: the engine downloads the layers that were not linked.
  }
}
