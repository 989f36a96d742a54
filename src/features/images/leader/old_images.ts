import { messageOf } from "@/src/base/errors.ts";
import { supersededImages, unneededImages } from "../core/listing.ts";
import type { ListedImage } from "../model/image.ts";
import type { View } from "@/src/model/view.ts";
import type { Runtime } from "@/src/roles/runtime.ts";

const KEEP_MS = 24 * 3_600_000;
/** Maximum number of old images that one call of `giveUp` removes when a node's disk is full. */
const MAX_GIVEN_UP = 20;

export interface OldImagesOptions extends Runtime {
  readonly store: View;
  readonly remove: (imageId: string) => Promise<void>;
}

/** Removes images that no service needs any more from the cluster's image store. */
export class OldImages {
  readonly #options: OldImagesOptions;
  /**
   * Maps an image id to the time at which this leader first noticed that no service needs the
   * image, in milliseconds since 1970.
   */
  readonly #unneededSince = new Map<string, number>();

  constructor(options: OldImagesOptions) {
    this.#options = options;
  }

  /** Removes untagged images that no service has needed for a day. Call it regularly. */
  async forget(): Promise<void> {
    const { store, clock } = this.#options;
    const nowMs = clock.now();
    const unneeded = unneededImages(store, false, nowMs);
    const ids = new Set(unneeded.map(({ ID }) => ID));
    for (const id of this.#unneededSince.keys()) if (!ids.has(id)) this.#unneededSince.delete(id);
    for (const id of ids) if (!this.#unneededSince.has(id)) this.#unneededSince.set(id, nowMs);
    await this.#remove(
      unneeded.filter(({ ID }) => nowMs - this.#unneededSince.get(ID)! >= KEEP_MS),
    );
  }

  /**
   * Removes old images from the cluster to free space on a node whose disk is full. Keeps the
   * images that services need, those younger than a day, and the newest image of each repository.
   */
  async giveUp(nodeId: string): Promise<void> {
    const { store, clock } = this.#options;
    const old = supersededImages(store, nodeId, clock.now() - KEEP_MS);
    await this.#remove(old.slice(0, MAX_GIVEN_UP));
  }

  async #remove(images: readonly ListedImage[]): Promise<void> {
    const { logger, remove } = this.#options;
    for (const { ID, Name } of images) {
      try {
        await remove(ID);
      } catch (error) {
        // The image is still in the store, so a later cleanup tries again to remove it.
        logger.log("debug", "an old image was not removed", {
          image: Name,
          error: messageOf(error),
        });
      }
    }
  }
}
