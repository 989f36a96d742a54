import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { Group } from "@/src/base/group.ts";
import { awaitsNode, type Copy, type CopyState, nextCopy } from "../core/catalogue.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";

/** Maximum number of concurrent copy operations. */
const MAX_COPYING = 2;
/** How long the leader waits before it retries after failing to copy an image to a node. */
const RETRY_MS = 60_000;
/**
 * Interval between periodic checks that every image has enough copies. Watching the store is not
 * enough: a node counts as lost once it has been down for some minutes, and nothing in the store
 * changes at that moment.
 */
const CHECK_MS = 60_000;
/**
 * How long a push waits for nodes in the state `unknown` to reconnect, if the image needs another
 * copy and no other node can store it. The wait must cover a leader change: if the old leader's
 * disk is full, nodes need up to 20 seconds to reconnect.
 */
const AWAIT_NODES_MS = 30_000;
const MAX_FAILURES = 1_000;

export interface CopiesOptions extends Pick<Leader, "store" | "clock" | "logger"> {
  readonly leaderId: string;
  /** Copies an image's files to a node, and records that the node has them. */
  readonly copy: (copy: Copy, signal: AbortSignal) => Promise<void>;
  /** Removes images that no service needs any more. Never fails. */
  readonly forget: () => Promise<void>;
  /**
   * Fetches the images that services need but that are still only in external registries. Never
   * fails.
   */
  readonly fetchMissing: (signal: AbortSignal) => Promise<void>;
}

/** Keeps each image on enough nodes, so that losing a node loses no image. */
export class ImageCopies {
  readonly #options: CopiesOptions;
  readonly #running = new Map<string, Copy>();
  /** Failed copies, each with the earliest time of the next attempt (milliseconds since 1970). */
  readonly #failed = new Map<string, number>();
  #hasEnded = false;
  readonly #waiting = new Set<() => void>();
  readonly #state: Omit<CopyState, "leaderId"> = {
    copying: (id) => [...this.#running.values()].filter(({ image }) => image.ID === id).length,
    isBlocked: (imageId, nodeId) => {
      const key = `${imageId} ${nodeId}`;
      return this.#running.has(key) || (this.#failed.get(key) ?? 0) > this.#options.clock.now();
    },
  };

  constructor(options: CopiesOptions) {
    this.#options = options;
  }

  start(group: Group): void {
    const { store, clock } = this.#options;
    const unsubscribe = store.onApply(() => this.#check(group), ["image", "node"]);
    let readyNodes = 0;
    // A node that has joined may need an image that so far only one engine has.
    const unsubscribeNodes = store.onApply(() => {
      const before = readyNodes;
      readyNodes = [...store.all("node")].filter(({ Status }) => Status.State === "ready").length;
      if (readyNodes > before) void this.#options.fetchMissing(group.signal);
    }, ["node"]);
    let cancel = () => {};
    const regularly = () => {
      void this.#options.forget();
      void this.#options.fetchMissing(group.signal);
      this.#check(group);
      cancel = clock.after(CHECK_MS, regularly);
    };
    group.signal.addEventListener("abort", () => {
      unsubscribe();
      unsubscribeNodes();
      cancel();
      this.#hasEnded = true;
      this.#wake();
    }, { once: true });
    regularly();
  }

  /** The images that are being copied to a node. */
  imagesFor(nodeId: string): readonly Copy["image"][] {
    return [...this.#running.values()].filter(({ node }) => node.ID === nodeId)
      .map(({ image }) => image);
  }

  /**
   * Resolves when an image is on as many nodes as is currently possible, or when `signal` aborts.
   * @throws FleetError unavailable when this manager no longer leads
   */
  async settled(imageId: string, signal: AbortSignal): Promise<void> {
    let isPatient = true;
    const cancel = this.#options.clock.after(AWAIT_NODES_MS, () => {
      isPatient = false;
      this.#wake();
    });
    try {
      while (!signal.aborted && !this.#isSettled(imageId, isPatient)) {
        if (this.#hasEnded) {
          throw new FleetError("unavailable", "this manager does not lead any more");
        }
        const { promise, resolve } = Promise.withResolvers<void>();
        this.#waiting.add(resolve);
        signal.addEventListener("abort", () => resolve(), { once: true });
        await promise;
        this.#waiting.delete(resolve);
      }
    } finally {
      cancel();
    }
  }

  #isSettled(imageId: string, isPatient: boolean): boolean {
    const { store, clock, leaderId } = this.#options;
    const image = store.get("image", imageId);
    if (!image) return true;
    if (this.#state.copying(imageId) > 0 || (isPatient && awaitsNode(store, image))) return false;
    return nextCopy(store, [image], clock.now(), { ...this.#state, leaderId }) === undefined;
  }

  #check(group: Group): void {
    const { store, clock, leaderId } = this.#options;
    while (!group.signal.aborted && this.#running.size < MAX_COPYING) {
      const copy = nextCopy(store, store.all("image"), clock.now(), { ...this.#state, leaderId });
      if (!copy) break;
      const key = `${copy.image.ID} ${copy.node.ID}`;
      this.#running.set(key, copy);
      void this.#make(copy, key, group);
    }
    this.#wake();
  }

  async #make(copy: Copy, key: string, group: Group): Promise<void> {
    const { logger, clock, store } = this.#options;
    try {
      await this.#options.copy(copy, group.signal);
    } catch (error) {
      // Do not back off if the node is not ready: no copies are sent to such a node anyway, and it
      // should get this image as soon as it is back.
      const isReady = store.get("node", copy.node.ID)?.Status.State === "ready";
      if (group.signal.aborted || !isReady) return;
      if (this.#failed.size >= MAX_FAILURES) this.#failed.clear();
      this.#failed.set(key, clock.now() + RETRY_MS);
      logger.faults?.note("image-uncopied", `${nodeName(copy.node)}: ${messageOf(error)}`);
      logger.log("warn", "a node could not store an image", {
        node: nodeName(copy.node),
        image: copy.image.Name,
        error: messageOf(error),
      });
    } finally {
      this.#running.delete(key);
      this.#check(group);
    }
  }

  #wake(): void {
    for (const wake of [...this.#waiting]) wake();
  }
}
