/**
 * An image in this node's Docker Engine. fleet can copy the image into the cluster's image store
 * without a `docker push`.
 */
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

/** The result of an import: how many layers were sent, and how many the cluster had already. */
export interface ImportedLayers {
  readonly Sent: number;
  readonly Known: number;
}
