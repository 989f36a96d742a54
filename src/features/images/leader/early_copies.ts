import { FleetError, messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { EarlyUpload } from "../model/image.ts";
import type { StoredFiles } from "../model/calls.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { IMAGE_CALLS } from "../model/image_calls.ts";

/**
 * Maximum number of uploads that are copied while they are still arriving. Any others are copied
 * after the push.
 */
const MAX_EARLY = 4;
/** Stop waiting for an early copy when it has transferred no bytes for this long. */
const STALL_MS = 5_000;

export interface EarlyCopiesOptions extends Pick<Leader, "nodeId" | "clock" | "logger" | "ask"> {
  readonly files: StoredFiles;
  /**
   * Returns the ids of the nodes that should copy layers while the layers are still being pushed.
   * `pusher` is the id of the node that receives the push.
   */
  readonly placesFor: (upload: EarlyUpload, pusher: string) => readonly string[];
}

interface EarlyCopy {
  readonly from: string;
  /** The repository of the upload. */
  readonly name: string;
  /** The transfers by the id of the receiving node. */
  readonly to: ReadonlyMap<string, Transfer>;
}

interface Transfer {
  /** Bytes that the node has read. */
  bytes: number;
  readonly end: PromiseWithResolvers<void>;
}

/**
 * Copies a layer to other nodes while the first node is still receiving it, so that the push ends
 * sooner. If an early copy fails, the layer is copied after the push.
 */
export class EarlyCopies {
  readonly #options: EarlyCopiesOptions;
  readonly #running = new Map<string, EarlyCopy>();

  constructor(options: EarlyCopiesOptions) {
    this.#options = options;
  }

  /**
   * Makes other nodes copy an upload while node `from` is still receiving it. Does nothing if this
   * upload is already being copied, or if the limit of {@link MAX_EARLY} concurrent uploads is
   * reached. Resolves when each copy has succeeded or failed.
   */
  async begin(from: string, early: EarlyUpload, signal: AbortSignal): Promise<void> {
    const { name, upload } = early;
    const { placesFor, logger } = this.#options;
    if (this.#running.size >= MAX_EARLY || this.#running.has(upload)) return;
    const to = new Map<string, Transfer>(
      placesFor(early, from).map((
        node,
      ) => [node, { bytes: 0, end: Promise.withResolvers<void>() }]),
    );
    this.#running.set(upload, { from, name, to });
    await Promise.all([...to].map(async ([node, { end }]) => {
      try {
        await callNode(this.#options, node, IMAGE_CALLS["image-follow"], { upload }, { signal });
      } catch (error) {
        const reason = messageOf(error);
        logger.log("debug", "a layer was not copied during its push", { node, error: reason });
      }
      end.resolve();
    }));
    this.#running.delete(upload);
  }

  /**
   * Waits until node `nodeId` has finished its early copies of the layers of repository `name`, or
   * until these copies stall. On a slow network, early copies can still be running after the push
   * has ended. Copying the whole image at that point would send the same layers twice.
   */
  async arrived(nodeId: string, name: string, signal: AbortSignal): Promise<void> {
    for (const copy of [...this.#running.values()]) {
      const transfer = copy.name === name ? copy.to.get(nodeId) : undefined;
      while (transfer && !signal.aborted && await this.#goesOn(transfer));
    }
  }

  /**
   * Waits for {@link STALL_MS}, then returns true if the transfer made progress in that time.
   * Returns false immediately if the transfer ends during the wait.
   */
  async #goesOn(transfer: Transfer): Promise<boolean> {
    const before = transfer.bytes;
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const cancel = this.#options.clock.after(STALL_MS, () => resolve(transfer.bytes > before));
    return await Promise.race([promise, transfer.end.promise.then(() => false)]).finally(cancel);
  }

  /**
   * Streams an upload to node `nodeId`.
   * @throws FleetError forbidden unless {@link begin} chose that node to copy the upload
   */
  async *read(nodeId: string, upload: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const { files, nodeId: own } = this.#options;
    const copy = this.#running.get(upload);
    const transfer = copy?.to.get(nodeId);
    if (!copy || !transfer) {
      throw new FleetError("forbidden", "this node must not follow this upload");
    }
    const pieces = copy.from === own
      ? files.follow(upload)
      : await callNode(this.#options, copy.from, IMAGE_CALLS["image-upload"], { upload }, {
        signal,
      });
    for await (const piece of pieces) {
      transfer.bytes += piece.length;
      yield piece;
    }
  }
}
