/**
 * Images in this node's Docker Engine. fleet can copy them into the cluster's image store without a
 * `docker push`.
 */
import { FleetError } from "@/src/base/errors.ts";

/** An image in the classic image store, which keeps layers unpacked. */
export interface LocalImage {
  /** The digest of `config`. */
  readonly id: string;
  readonly config: Uint8Array;
  /** The lowest layer comes first. */
  readonly layers: readonly LocalLayer[];
}

export interface LocalLayer {
  /** The digest of the uncompressed layer. */
  readonly id: string;
  /** Digests of compressed versions of this layer, which the cluster may already have. */
  readonly knownAs: readonly string[];
  /** Yields the compressed layer. @throws FleetError unimplemented if it cannot be read */
  pack(signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Remembers `digest`, so that it is the first entry of `knownAs` in later imports. */
  remember(digest: string): void;
}

/** An image in containerd's image store, which keeps manifests and compressed layers as files. */
export interface PackedImage {
  /** The digest of the image's manifest or index. */
  readonly digest: string;
  /** The size of a file; undefined if the engine lacks it. */
  size(digest: string): Promise<number | undefined>;
  /** Streams a file. Each piece is only valid until the next one is requested. */
  read(digest: string): AsyncIterable<Uint8Array>;
}

/**
 * The error for an image whose files fleet cannot read from the engine. This error tells the client
 * to let the engine push the image in the normal way instead.
 */
export const unreadableImage = (reason: string): FleetError =>
  new FleetError("unimplemented", `the engine's files cannot be read: ${reason}`);

/** The result of an import: how many layers were sent, and how many the cluster had already. */
export interface ImportedLayers {
  readonly Sent: number;
  readonly Known: number;
  /** The digest of the stored image. */
  readonly Digest?: string | undefined;
}
