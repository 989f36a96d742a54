/**
 * Reads images straight from the files of Docker's classic image store (driver overlay2), and
 * checks all bytes against their digests. The engine has no API that returns just one layer:
 * `docker save` copies the whole image, and `docker push` compresses each layer slowly.
 */
import { digestOf } from "@/src/base/digest.ts";
import { messageOf } from "@/src/base/errors.ts";
import { type LocalImage, type LocalLayer, unreadableImage } from "../model/local_image.ts";
import type { StoredLayer } from "./layer_archive.ts";
import { SavedMap } from "./saved_map.ts";
import { IMAGE_REGISTRY, isDigest } from "@/src/model/images/cluster_image.ts";

export const CLASSIC_DRIVER = "overlay2";

/** Yields a layer as a compressed archive. @throws if the layer cannot be read */
export type Pack = (layer: StoredLayer, signal: AbortSignal) => AsyncIterable<Uint8Array>;

export class ClassicStore {
  readonly #pack: Pack;
  /** Maps each layer id to the digest of that layer's compressed archive in the cluster. */
  readonly #digests: SavedMap<string>;

  /** `digestsFile` records which layers this node has uploaded to the cluster. */
  constructor(digestsFile: string, pack: Pack) {
    this.#pack = pack;
    this.#digests = new SavedMap(digestsFile);
  }

  close(): Promise<void> {
    return this.#digests.close();
  }

  /** `root` is the engine's data folder. @throws Error if the files are not as expected */
  async open(root: string, imageId: string): Promise<LocalImage> {
    const database = `${root}/image/${CLASSIC_DRIVER}`;
    const config = await Deno.readFile(`${database}/imagedb/content/${pathOf(imageId)}`);
    if (await digestOf(config) !== imageId) throw new Error(`the config of ${imageId} is damaged`);
    const { rootfs } = JSON.parse(new TextDecoder().decode(config)) as {
      rootfs: { diff_ids?: readonly string[] | null };
    };
    const layers: LocalLayer[] = [];
    // The engine stores a layer under its chain id, which is derived from the layer's own id and
    // the ids of all layers below it.
    let chainId: string | undefined;
    for (const id of rootfs.diff_ids ?? []) {
      chainId = chainId === undefined ? id : await digestOf(`${chainId} ${id}`);
      const entry = `${database}/layerdb/${pathOf(chainId)}`;
      const folder = `${root}/${CLASSIC_DRIVER}/${await Deno.readTextFile(
        `${entry}/cache-id`,
      )}/diff`;
      const layer = { id, outline: `${entry}/tar-split.json.gz`, folder };
      const own = this.#digests.all.get(id);
      layers.push({
        id,
        knownAs: [...own === undefined ? [] : [own], ...await engineDigests(database, id)],
        pack: (signal) => this.#packed(layer, signal),
        remember: (digest) => this.#digests.set(id, digest),
      });
    }
    return { id: imageId, config, layers };
  }

  async *#packed(layer: StoredLayer, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    try {
      yield* this.#pack(layer, signal);
    } catch (error) {
      signal.throwIfAborted();
      throw unreadableImage(messageOf(error));
    }
  }
}

/**
 * Returns the digests that the engine recorded for a layer when it pushed the layer to, or pulled
 * the layer from, the cluster's registry.
 */
async function engineDigests(database: string, layerId: string): Promise<string[]> {
  try {
    const path = `${database}/distribution/v2metadata-by-diffid/${pathOf(layerId)}`;
    const uses = JSON.parse(await Deno.readTextFile(path)) as {
      Digest: string;
      SourceRepository: string;
    }[];
    const here = uses.filter((use) => use.SourceRepository.startsWith(`${IMAGE_REGISTRY}/`));
    return [...new Set(here.map((use) => use.Digest))];
  } catch {
    // The engine has never pushed or pulled this layer.
    return [];
  }
}

function pathOf(digest: string): string {
  if (!isDigest(digest)) throw new Error(`"${digest}" is not a digest`);
  return digest.replace(":", "/");
}

/** Packs each layer in a child process. `command` and `args` start fleet itself. */
export function packInProcess(
  own: { readonly command: string; readonly args: readonly string[] },
): Pack {
  return async function* ({ id, outline, folder }, signal) {
    await using child = new Deno.Command(own.command, {
      args: [...own.args, "__pack-layer", id, outline, folder],
      // The runtime does not start in a folder that was deleted.
      cwd: "/",
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
      signal,
    }).spawn();
    const reason = new Response(child.stderr).text().catch(() => "");
    yield* child.stdout;
    const { success, code } = await child.status;
    if (!success) throw new Error(await reason || `packing ${id} ended with exit code ${code}`);
  };
}
