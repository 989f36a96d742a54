import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { inOnePiece } from "@/src/base/one_piece.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { findImage, isReachable } from "../model/stored_images.ts";
import { MAX_MANIFEST_BYTES, readManifest } from "../core/manifest.ts";
import { neededParts } from "../core/needed_parts.ts";
import { copyById, isEngineTag } from "../model/engine_copy.ts";
import type { Image, PushedImage } from "../model/image.ts";
import type { View } from "@/src/model/view.ts";
import type { StoredFiles } from "../model/calls.ts";
import { storedAs } from "@/src/model/images/cluster_image.ts";
import type { Runtime } from "@/src/roles/runtime.ts";

/** Maximum number of concurrent layer downloads per image, as in Docker's engine. */
const MAX_PARALLEL = 3;
/**
 * Maximum number of images that are fetched at the same time. Each image uses up to three of the 64
 * concurrent uploads that this node's file store allows.
 */
const MAX_FETCHING = 12;
const REFUSALS: ReadonlySet<string> = new Set(["unauthorized", "not-found"]);
/**
 * After the leader has failed to reach a registry, nodes pull from that registry directly for this
 * long.
 */
const REST_MS = 60_000;
/** Attempts to complete a copy are this far apart, because registries count them. */
const COMPLETE_EVERY_MS = 3_600_000;
const MAX_COMPLETED = 1_000;

/** An image in a registry outside the cluster. */
interface OpenedImage {
  /** @throws FleetError */
  manifest(digest: string): Promise<{ bytes: Uint8Array; mediaType: string }>;
  blob(digest: string): AsyncIterable<Uint8Array>;
}

export interface PublicImagesOptions extends Runtime {
  readonly store: View;
  readonly files: StoredFiles;
  /**
   * Connects to an image's registry.
   * @throws FleetError if the leader cannot fetch the image. Each node must then pull the image
   * directly from the registry.
   */
  readonly open: (
    image: string,
    auth: string | undefined,
    signal: AbortSignal,
  ) => Promise<OpenedImage>;
  /** Reads a file from any node. The default reads `files`. */
  readonly read?: (digest: string, signal: AbortSignal) => AsyncIterable<Uint8Array>;
  readonly put: (image: PushedImage) => Promise<void>;
}

/** An image whose manifest has arrived, while its layers are still arriving. */
interface Coming {
  readonly image: PushedImage;
  /** Digests of the image's manifests: the index, if any, and one for each platform. */
  readonly digests: ReadonlySet<string>;
  readonly files: ReadonlyMap<string, Promise<void>>;
}

/**
 * A pull-through cache for external registries: the leader downloads each image once, and all nodes
 * pull it from the cluster. Nodes can begin to pull as soon as the leader has the manifest.
 */
export class PublicImages {
  /** All bytes of layers so far. It shows a node that its pull advances. */
  fetchedBytes = 0;
  readonly #options: PublicImagesOptions;
  #fetching = 0;
  readonly #opening = new Map<string, Promise<boolean>>();
  readonly #coming = new Map<string, Coming>();
  readonly #resting = new Map<string, number>();
  /** The earliest time of the next attempt to complete each image. */
  readonly #completed = new Map<string, number>();
  /** Aborts when this manager does not lead any more. */
  #signal = new AbortController().signal;

  constructor(options: PublicImagesOptions) {
    this.#options = options;
  }

  start(signal: AbortSignal): void {
    this.#signal = signal;
  }

  /**
   * Starts to fetch `image`, a reference with a digest, unless the cluster already has the image.
   * Returns true if nodes can pull the image from the cluster.
   */
  async ensure(image: string, auth: string | undefined): Promise<boolean> {
    const stored = storedAs(image);
    if (!stored) return false;
    if (this.find(stored.name, stored.reference)) return true;
    const { store } = this.#options;
    // No registry has such an image, and nodes pull its copy under another digest.
    if (copyById(store, image)) return false;
    const known = findImage(store, stored.name, stored.reference);
    const isThere = known !== undefined && isReachable(store, known);
    if (!this.#isWorthIt()) return isThere && known.Tags.some(isEngineTag);
    if (!isThere) return await this.#begin(image, stored, auth);
    // An incomplete copy still serves most nodes, so it stays in use if the registry fails.
    if (await this.#lacksParts(known) && this.#mayComplete(image)) {
      await this.#begin(image, stored, auth);
    } else await this.#opening.get(image);
    return true;
  }

  /**
   * Whether a stored index lacks the platform of a node that joined later, or its attestations.
   */
  async #lacksParts({ Name, Digest, Size, Manifests }: Image): Promise<boolean> {
    const { store, files, read = (digest) => files.read(digest) } = this.#options;
    const lacks = (digest: string) => {
      const part = findImage(store, Name, digest);
      return !part || !isReachable(store, part);
    };
    if (!Manifests.some(lacks)) return false;
    try {
      const index = new Uint8Array(Math.min(Size, MAX_MANIFEST_BYTES));
      let at = 0;
      for await (const piece of read(Digest, this.#signal)) {
        index.set(piece, at);
        at += piece.length;
      }
      const { platforms, attestations } = neededParts(store, index);
      return [...platforms, ...attestations].some(lacks);
    } catch {
      // The index is itself a missing part.
      return true;
    }
  }

  #mayComplete(image: string): boolean {
    const nowMs = this.#options.clock.now();
    for (const [key, untilMs] of this.#completed) if (untilMs <= nowMs) this.#completed.delete(key);
    if (this.#completed.has(image) || this.#completed.size >= MAX_COMPLETED) return false;
    this.#completed.set(image, nowMs + COMPLETE_EVERY_MS);
    return true;
  }

  /** Starts to fetch an image. Returns whether its manifests have arrived. */
  async #begin(
    image: string,
    stored: { readonly name: string; readonly reference: string },
    auth: string | undefined,
  ): Promise<boolean> {
    const { clock, logger } = this.#options;
    const registry = stored.name.split("/", 1)[0]!;
    if ((this.#resting.get(registry) ?? 0) > clock.now()) return false;
    const running = this.#opening.get(image);
    if (running) return await running;
    if (this.#fetching >= MAX_FETCHING) return false;
    this.#fetching++;
    const opening = this.#open(image, stored, auth).catch((error: unknown) => {
      if (auth === undefined || kindOf(error) !== "unauthorized") throw error;
      // The credentials supplied with the service have expired, so try the cluster's login.
      return this.#open(image, stored, undefined);
    }).then(() => true, (error: unknown) => {
      this.#fetching--;
      // Stop contacting the registry for a while, unless the error is `unauthorized` or
      // `not-found`. These two errors concern only this image, and the registry may still serve
      // other images.
      if (!REFUSALS.has(kindOf(error))) this.#resting.set(registry, clock.now() + REST_MS);
      logger.log("info", "nodes pull an image themselves", { image, reason: messageOf(error) });
      return false;
    }).finally(() => this.#opening.delete(image));
    this.#opening.set(image, opening);
    return await opening;
  }

  /** Like {@link ensure}, but resolves when all layers have arrived or failed. */
  async fetchWhole(image: string, auth: string | undefined): Promise<void> {
    const stored = storedAs(image);
    if (!stored || !await this.ensure(image, auth)) return;
    const coming = this.#coming.get(`${stored.name}@${stored.reference}`);
    await Promise.allSettled(coming?.files.values() ?? []);
  }

  /** The image with this name and digest, if it is currently being fetched. */
  find(name: string, digest: string): PushedImage | undefined {
    return this.#coming.get(`${name}@${digest}`)?.image;
  }

  /** Whether a file belongs to an image that is being fetched. */
  has({ name, reference }: { name: string; reference: string }, digest: string): boolean {
    const coming = this.#coming.get(`${name}@${reference}`);
    return coming !== undefined && (coming.digests.has(digest) || coming.files.has(digest));
  }

  /** Size of a file that is being fetched. */
  size(digest: string): number | undefined {
    for (const { image } of this.#coming.values()) {
      if (image.Digest === digest) return image.Size;
      const blob = image.Blobs.find(({ Digest }) => Digest === digest);
      if (blob) return blob.Size;
    }
    return undefined;
  }

  /** Waits for a file if it is being fetched. @throws the error that ended the transfer */
  async arrived(digest: string): Promise<void> {
    for (const { files } of this.#coming.values()) await files.get(digest);
  }

  /**
   * Whether the leader should fetch images on behalf of the nodes. In a single-node cluster,
   * fetching through the leader would save no downloads.
   */
  #isWorthIt(): boolean {
    let nodes = 0;
    for (const { Status } of this.#options.store.all("node")) {
      if (Status.State === "ready") nodes++;
    }
    return nodes > 1;
  }

  async #open(
    image: string,
    { name, reference }: { readonly name: string; readonly reference: string },
    auth: string | undefined,
  ): Promise<void> {
    const opened = await this.#options.open(image, auth, this.#signal);
    const parts = await this.#read(opened, name, reference);
    const queue = new Map<string, PromiseWithResolvers<void>>();
    for (const part of parts) {
      for (const { Digest } of part.Blobs) queue.set(Digest, Promise.withResolvers<void>());
    }
    const files = new Map([...queue].map(([digest, { promise }]) => [digest, promise]));
    const digests = new Set(parts.map(({ Digest }) => Digest));
    for (const part of parts) {
      this.#coming.set(`${name}@${part.Digest}`, { image: part, digests, files });
    }
    void this.#fetch(opened, queue, parts).catch((error: unknown) => {
      this.#options.logger.log("warn", "an image did not arrive", {
        image,
        error: messageOf(error),
      });
    }).finally(() => {
      this.#fetching--;
      for (const part of parts) this.#coming.delete(`${name}@${part.Digest}`);
    });
  }

  /**
   * Reads and stores the manifest with this digest. If the manifest is a multi-platform index, also
   * reads the manifest of each platform that the cluster uses. In the result, the platform
   * manifests come before the index.
   */
  async #read(opened: OpenedImage, name: string, digest: string): Promise<PushedImage[]> {
    const { bytes, mediaType } = await opened.manifest(digest);
    const manifest = readManifest(bytes, mediaType);
    await this.#options.files.put(digest, inOnePiece(bytes));
    const parts = manifest.manifests.length > 0 ? await this.#readParts(opened, name, bytes) : [];
    const { blobs, manifests, mediaType: MediaType } = manifest;
    const Blobs = [...blobs];
    return [...parts, {
      ...{ Name: name, Digest: digest, MediaType, Size: bytes.length, Blobs },
      Manifests: manifests.map(({ Digest }) => Digest),
    }];
  }

  async #readParts(opened: OpenedImage, name: string, index: Uint8Array): Promise<PushedImage[]> {
    const { platforms, attestations } = neededParts(this.#options.store, index);
    if (platforms.length === 0) {
      throw new FleetError("unavailable", "it has no variant for the nodes");
    }
    const parts: PushedImage[] = [];
    for (const part of [...platforms, ...attestations]) {
      try {
        parts.push(...await this.#read(opened, name, part));
      } catch (error) {
        // Some mirrors drop attestations. Engines before 29 can still use the copy.
        if (platforms.includes(part) || kindOf(error) !== "not-found") throw error;
      }
    }
    return parts;
  }

  async #fetch(
    opened: OpenedImage,
    queue: ReadonlyMap<string, PromiseWithResolvers<void>>,
    parts: readonly PushedImage[],
  ): Promise<void> {
    const { files, put } = this.#options;
    const waiting = new Map(queue);
    // Attach a handler now: if a promise is rejected before anything awaits it, the unhandled
    // rejection would crash the process.
    for (const [, { promise }] of waiting) promise.catch(() => {});
    await runPool([...queue], { limit: MAX_PARALLEL }, async ([digest, { resolve, reject }]) => {
      waiting.delete(digest);
      try {
        if (await files.size(digest) === undefined) {
          await files.put(digest, this.#counted(opened.blob(digest)));
        }
        resolve();
      } catch (error) {
        reject(error);
        throw error;
      }
    }).catch((error: unknown) => {
      for (const { reject } of waiting.values()) reject(error);
      throw error;
    });
    for (const part of parts) await put(part);
  }

  async *#counted(blob: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const bytes of blob) {
      this.fetchedBytes += bytes.length;
      yield bytes;
    }
  }
}
