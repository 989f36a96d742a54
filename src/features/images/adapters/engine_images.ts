import { messageOf } from "@/src/base/errors.ts";
import { usesContainerd } from "@/src/model/images/image_store.ts";
import { type EngineFolders, imageFolder } from "@/src/adapters/docker/image_folder.ts";
import { type LocalImage, type PackedImage, unreadableImage } from "../model/local_image.ts";
import { type EngineApi, engineGet } from "@/src/adapters/docker/engine.ts";
import { CLASSIC_DRIVER, type ClassicStore } from "./classic_store.ts";
import { openPackedImage } from "./containerd_store.ts";

interface EngineInfo extends EngineFolders {
  readonly Driver: string;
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
  const get = <T>(path: string) => engineGet<T>(engine, path, signal);
  try {
    const info = await get<EngineInfo>("/info");
    const { Driver, DriverStatus, DockerRootDir } = info;
    const { Id } = await get<{ Id: string }>(`/images/${reference}/json`);
    if (usesContainerd(DriverStatus)) return await openPackedImage(imageFolder(info), Id);
    if (Driver !== CLASSIC_DRIVER) throw new Error(`its storage driver is ${Driver}`);
    return await classic.open(DockerRootDir, Id);
  } catch (error) {
    signal.throwIfAborted();
    throw unreadableImage(messageOf(error));
  }
}
