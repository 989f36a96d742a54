/** Finds the digest of a tag so that the copy of its image repeats no request that counts as a pull. */
import { inOnePiece } from "@/src/base/one_piece.ts";
import type { Distribution } from "@/src/model/images/pinned_image.ts";
import {
  configIn,
  type FetchedManifest,
  manifestIn,
  type RemoteRepository,
} from "@/src/model/images/remote_image.ts";

const MAX_FILES = 200;
const MAX_FILE_BYTES = 32 * 1024;

/** The answer of the engine's `GET /distribution/NAME/json`. */
interface Described extends Distribution {
  readonly Descriptor: {
    readonly mediaType: string;
    readonly digest: string;
    readonly size: number;
  };
}

/** The manifests and configurations that lookups have read last. */
export class Lookups {
  readonly #files = new Map<string, FetchedManifest>();

  /**
   * @param place the repository with its login. A file serves only that login, because the
   * registry's first answer is what refuses a wrong one.
   */
  async describe(remote: RemoteRepository, place: string, tag: string): Promise<Described> {
    const { digest } = await remote.head(tag);
    const { bytes, mediaType } = await this.#kept(place, digest, () => remote.manifest(digest));
    const Descriptor = { mediaType, digest, size: bytes.length };
    const { manifests = [], config } = manifestIn(bytes);
    if (!config) return { Descriptor, Platforms: manifests.flatMap((one) => one.platform ?? []) };
    const read = async () => ({ bytes: await remote.config(config.digest), mediaType: "" });
    const { config: _, ...platform } = configIn(
      (await this.#kept(place, config.digest, read)).bytes,
    );
    return { Descriptor, Platforms: [platform] };
  }

  /** `remote`, with the files that lookups have read. */
  around(remote: RemoteRepository, place: string): Pick<RemoteRepository, "manifest" | "blob"> {
    const known = (digest: string) => this.#files.get(`${place} ${digest}`);
    return {
      manifest: async (digest) => known(digest) ?? await remote.manifest(digest),
      blob: (digest) => known(digest) ? inOnePiece(known(digest)!.bytes) : remote.blob(digest),
    };
  }

  async #kept(
    place: string,
    digest: string,
    read: () => Promise<FetchedManifest>,
  ): Promise<FetchedManifest> {
    const key = `${place} ${digest}`;
    const file = this.#files.get(key) ?? await read();
    this.#files.delete(key);
    if (file.bytes.length <= MAX_FILE_BYTES) this.#files.set(key, file);
    if (this.#files.size > MAX_FILES) this.#files.delete(this.#files.keys().next().value!);
    return file;
  }
}
