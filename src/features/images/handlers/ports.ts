import type { EarlyUpload, FoundImage, PushedImage } from "../model/image.ts";
import type { LocalImage, PackedImage } from "../model/local_image.ts";

/** The image files stored on this node. */
export interface ImageFiles {
  size(digest: string): Promise<number | undefined>;
  /** Streams a stored file. Each chunk is only valid until the next chunk is requested. */
  read(digest: string, offset?: number, end?: number): AsyncIterable<Uint8Array>;
  begin(): Promise<string>;
  uploaded(id: string): number | undefined;
  append(id: string, bytes: AsyncIterable<Uint8Array>): Promise<number>;
  /**
   * Completes an upload and returns the digest of its content. Fails if `digest` is given and does
   * not match the content.
   */
  finish(id: string, digest?: string): Promise<string>;
  abandon(id: string): Promise<void>;
  put(digest: string, bytes: AsyncIterable<Uint8Array>): Promise<void>;
}

/**
 * The images of the cluster that this node is allowed to read. Every method except `copyEarly` can
 * throw a FleetError.
 */
export interface ClusterImages {
  /** Finds an image by its name and a tag or digest. */
  find(name: string, reference: string, signal: AbortSignal): Promise<FoundImage | undefined>;
  tags(name: string, signal: AbortSignal): Promise<readonly string[]>;
  /** Size of a file that another node has. */
  size(digest: string, signal: AbortSignal): Promise<number | undefined>;
  /**
   * Streams a file from a node that stores it. Each piece is only valid until the next one is
   * requested.
   */
  read(digest: string, offset: number, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /**
   * Makes another node copy an upload while this node still receives it. Never fails, because
   * {@link push} copies whatever is missing.
   */
  copyEarly(upload: EarlyUpload, signal: AbortSignal): Promise<void>;
  /**
   * Records an image that this node has stored. Resolves when the image has been copied to as many
   * other nodes as is currently possible.
   */
  push(image: PushedImage, signal: AbortSignal): Promise<void>;
  remove(name: string, reference: string, signal: AbortSignal): Promise<void>;
}

/** The images of this node's engine. */
export interface LocalImages {
  /** @throws FleetError unimplemented if only the engine can read this image */
  open(reference: string, signal: AbortSignal): Promise<LocalImage | PackedImage>;
  /** Notes a build of fleet, so that a cleanup may remove its image and cache. */
  built?(reference: string, tookMs: number, signal: AbortSignal): Promise<void>;
}

/** The repository and tag of an image that is imported from this node's engine. */
export interface ImportTarget {
  readonly name: string;
  readonly tag: string;
}

export interface RegistryParts {
  readonly files: ImageFiles;
  readonly cluster: ClusterImages;
  readonly local: LocalImages;
}
