import type { Clock } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { isTemporaryOrCanceled, Retries, retry, type RetryPolicy } from "@/src/base/retry.ts";
import type { EarlyUpload, FoundImage, PushedImage } from "./model/image.ts";
import type { BulkStream } from "@/src/roles/bulk_streams.ts";
import type { ImageCall, LookedUp, NeededImages } from "./model/calls.ts";
import type { LeaderImages } from "./leader/leader_images.ts";

/** An interrupted transfer is retried until it has made no progress for this long. */
const RETRY_FOR_MS = 15_000;
const RETRY_MS = 500;

type Login = { readonly auth: string; readonly name: string };

export interface NodeImagesOptions {
  readonly nodeId: () => string;
  /** The leader's side of image storage; undefined unless this node is the leader. */
  readonly leader: () => LeaderImages | undefined;
  /** Opens a stream to the leader. @throws FleetError unavailable */
  readonly open: (call: ImageCall, signal: AbortSignal) => Promise<BulkStream>;
  /** Removes a tag, or an image by its digest. Works only on managers. */
  readonly remove: (name: string, reference: string, signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
}

/**
 * Gives this node access to the cluster's images. Requests go to the leader, which may be this
 * node.
 */
export class NodeImages {
  readonly #options: NodeImagesOptions;

  constructor(options: NodeImagesOptions) {
    this.#options = options;
  }

  async find(
    name: string,
    reference: string,
    signal: AbortSignal,
  ): Promise<FoundImage | undefined> {
    return await this.#ask({ ask: "find", name, reference }, signal) as FoundImage | undefined;
  }

  async tags(name: string, signal: AbortSignal): Promise<readonly string[]> {
    return await this.#ask({ ask: "tags", name }, signal) as string[];
  }

  async size(digest: string, signal: AbortSignal): Promise<number | undefined> {
    return await this.#ask({ ask: "size", digest }, signal) as number | undefined;
  }

  /**
   * Returns the cluster's login for the registry of `image`. Returns undefined if the cluster has
   * no such login, or if this node is a worker and none of its tasks uses that registry.
   */
  async login(
    image: string,
    signal: AbortSignal,
  ): Promise<Login | undefined> {
    return await this.#ask({ ask: "login", name: image }, signal) as Login | undefined;
  }

  /**
   * Makes the leader fetch an image from the image's registry, unless the cluster has it already.
   * Returns whether this node can get the image from the cluster.
   */
  async share(image: string, auth: string | undefined, signal: AbortSignal): Promise<boolean> {
    const call: ImageCall = { ask: "share", name: image, ...(auth === undefined ? {} : { auth }) };
    return await this.#ask(call, signal) === true;
  }

  /** A number that changes while the leader fetches layers. */
  async fetched(signal: AbortSignal): Promise<number> {
    return Number(await this.#ask({ ask: "fetched" }, signal));
  }

  /** The name of the cluster's copy that replaces an image which no registry serves. */
  async rescued(image: string, signal: AbortSignal): Promise<string | undefined> {
    const name = await this.#ask({ ask: "rescued", name: image }, signal);
    return typeof name === "string" ? name : undefined;
  }

  /** Makes the leader ask an image's registry for the tag's digest. Undefined on a worker. */
  async lookUp(
    image: string,
    auth: string | undefined,
    signal: AbortSignal,
  ): Promise<LookedUp | undefined> {
    const call: ImageCall = { ask: "look-up", name: image, ...(auth && { auth }) };
    return await this.#ask(call, signal) as LookedUp | undefined;
  }

  /**
   * Returns the images that services need. The result also has the disk usage threshold at which a
   * node starts to remove unneeded images.
   */
  async needed(signal: AbortSignal): Promise<NeededImages> {
    return await this.#ask({ ask: "needed" }, signal) as NeededImages;
  }

  /** Digests of the files that this node should keep. */
  async held(signal: AbortSignal): Promise<readonly string[]> {
    return await this.#ask({ ask: "held" }, signal) as string[];
  }

  /**
   * Makes other nodes copy an upload that this node is still receiving. Resolves when each copy has
   * succeeded or failed.
   */
  async copyEarly(upload: EarlyUpload, signal: AbortSignal): Promise<void> {
    // A failure is harmless: the other nodes then copy the file after the push has finished.
    await this.#ask({ ask: "early", ...upload }, signal).catch(() => {});
  }

  /**
   * Reports a pushed image to the leader. If the leader changes before an answer arrives, the
   * report is sent again to the new leader.
   */
  async push(image: PushedImage, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    await retry(async (retries) => {
      const beganMs = clock.monotonic();
      try {
        await this.#ask({ ask: "put", image }, signal);
      } finally {
        // If the attempt ran for longer than the retry period, assume that it made progress.
        if (clock.monotonic() - beganMs > RETRY_FOR_MS) retries.noteProgress();
      }
    }, this.#retryPolicy(signal));
  }

  /** Makes the leader remove old images, because this node's disk is full. */
  async full(signal: AbortSignal): Promise<void> {
    await this.#ask({ ask: "full" }, signal);
  }

  /** Tells the leader that this node no longer has these files. */
  async lost(digests: readonly string[], signal: AbortSignal): Promise<void> {
    await this.#ask({ ask: "lost", digests: [...digests] }, signal);
  }

  async remove(name: string, reference: string, signal: AbortSignal): Promise<void> {
    await this.#options.remove(name, reference, signal);
  }

  /**
   * A file's bytes. If the leader changes or a connection breaks, the transfer continues where it
   * stopped.
   */
  async *read(digest: string, offset: number, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const retries = new Retries(this.#retryPolicy(signal));
    let at = offset;
    for (;;) {
      try {
        for await (const piece of this.readOnce(digest, at, signal)) {
          at += piece.length;
          retries.noteProgress();
          yield piece;
        }
        return;
      } catch (error) {
        await retries.pauseOrThrow(error);
      }
    }
  }

  #retryPolicy(signal: AbortSignal): RetryPolicy {
    return {
      clock: this.#options.clock,
      isWorthRetry: isTemporaryOrCanceled,
      limit: { ms: RETRY_FOR_MS },
      pauseMs: RETRY_MS,
      signal,
    };
  }

  /**
   * Streams an upload that another node is still receiving. An interrupted transfer is not resumed.
   */
  async *follow(upload: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const leader = this.#options.leader();
    if (leader) return yield* leader.follow(this.#options.nodeId(), upload, signal);
    yield* this.#stream({ ask: "read", upload }, signal);
  }

  /** Like {@link read}, but fails at once if no node can send the file. */
  async *readOnce(
    digest: string,
    offset: number,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const leader = this.#options.leader();
    if (leader) return yield* leader.read(this.#options.nodeId(), digest, offset, signal);
    yield* this.#stream({ ask: "read", digest, offset }, signal);
  }

  async *#stream(call: ImageCall, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const { stream, release } = await this.#options.open(call, signal);
    try {
      let isFirst = true;
      for await (const message of stream) {
        if (!isFirst) yield message as Uint8Array;
        isFirst = false;
      }
    } finally {
      stream.cancel("the reader has all it needs");
      release();
    }
  }

  async #ask(call: ImageCall, signal: AbortSignal): Promise<unknown> {
    const leader = this.#options.leader();
    if (leader) return await leader.answer(this.#options.nodeId(), call, signal);
    const { stream, release } = await this.#options.open(call, signal);
    try {
      for await (const message of stream) {
        return (message as { result?: unknown }).result ?? undefined;
      }
      throw new FleetError("unavailable", "the leader ended before it answered");
    } finally {
      release();
    }
  }
}
