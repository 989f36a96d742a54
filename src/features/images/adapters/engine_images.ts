import { messageOf } from "@/src/base/errors.ts";
import { usesContainerd } from "@/src/model/images/image_store.ts";
import { type EngineFolders, imageFolder } from "@/src/adapters/docker/image_folder.ts";
import { type LocalImage, type PackedImage, unreadableImage } from "../model/local_image.ts";
import { type EngineApi, engineGet } from "@/src/adapters/docker/engine.ts";
import { CLASSIC_DRIVER, type ClassicStore } from "./classic_store.ts";
import { readPieces } from "./pieces.ts";
import { isDigest } from "@/src/model/images/cluster_image.ts";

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

/**
 * The path that a file has, or would have, in the folder `store`. containerd names each manifest and
 * each compressed layer after its digest, and never changes it. The cluster needs this same form.
 */
function blobPath(store: string, digest: string): string {
  if (!isDigest(digest)) throw new Error(`"${digest}" is not a digest`);
  return `${store}/blobs/${digest.replace(":", "/")}`;
}

/**
 * Opens the image whose manifest or index has this digest. `root` is containerd's data folder.
 * @throws Error if the image is not there
 */
async function openPackedImage(root: string, digest: string): Promise<PackedImage> {
  const path = (file: string): string => blobPath(`${root}/io.containerd.content.v1.content`, file);
  const size = (file: string): Promise<number | undefined> =>
    Deno.stat(path(file)).then(({ size }) => size, () => undefined);
  if (await size(digest) === undefined) throw new Error(`${digest} is not in ${root}`);
  return {
    digest,
    size,
    read: async function* (file) {
      using opened = await Deno.open(path(file));
      yield* readPieces(opened);
    },
  };
}
