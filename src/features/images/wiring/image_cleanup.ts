import { type EngineApi, engineFind } from "@/src/adapters/docker/engine.ts";
import { cleanBuildCache, cleanImages, followPulls } from "../adapters/image_cleanup.ts";
import { type BuildTime, pulledByPerson } from "../core/cleanup.ts";
import { withoutBuildTag } from "../model/build_tag.ts";
import { disk } from "@/src/adapters/health/machine.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import type { BlobStore } from "../adapters/blob_store.ts";
import { SavedMap } from "../adapters/saved_map.ts";
import { sleep, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { Group } from "@/src/base/group.ts";
import type { Logger } from "@/src/base/log.ts";
import type { NodeImages } from "../node_images.node.ts";

/** The free share of a disk below which even new files without an image are deleted. */
const NEARLY_FULL = 0.05;
/** How often the node looks for unneeded images. */
const CLEAN_EVERY_MS = 5 * 60_000;
/** Delay between detecting a full disk and starting a cleanup. */
const CLEAN_SOON_MS = 2_000;
/** How often the node checks whether its data directory has less than {@link LAST_BYTES} free. */
const WATCH_DISK_MS = 5_000;
const LAST_BYTES = 16 * 1024 * 1024;
/**
 * Files younger than this are not deleted, because they may belong to a push that is still running.
 */
const MIN_AGE_MS = 2 * 60 * 60_000;
/**
 * The minimum age that applies instead of `MIN_AGE_MS` when the disk is full or a user requests the
 * cleanup. It also protects existing files that a running push reuses, because the push resets
 * their age.
 */
const PRUNE_AGE_MS = 10 * 60_000;
/** To list its build cache, Engine 20.10 also measures all volumes. */
const CLEAN_CACHE_EVERY_MS = 60 * 60_000;
const SWEEP_TIMEOUT_MS = 60_000;
const CLEAN_TIMEOUT_MS = 4 * 60_000;

/** Removes unneeded images from this node and its engine: regularly, and when a disk is full. */
export class ImageCleanup {
  readonly #folder: string;
  readonly #engine: EngineApi;
  readonly #files: BlobStore;
  readonly #logger: Logger;
  /** When each image was last pulled or built by fleet. Images without an entry are never removed. */
  readonly #pulled: SavedMap<number>;
  /** When each image was last pulled by the engine, including pulls by users. */
  readonly #allPulls: SavedMap<number>;
  readonly #builds: SavedMap<BuildTime>;
  #cacheDueMs = 0;
  readonly #group = new Group();
  #cluster: NodeImages | undefined;
  #cancelCleaning: () => void = () => {};
  /** True while a cleanup runs or is about to begin. */
  #isCleaning = false;

  constructor(dataDir: string, engine: EngineApi, files: BlobStore, logger: Logger) {
    this.#folder = dataDir;
    this.#engine = engine;
    this.#files = files;
    this.#logger = logger;
    this.#pulled = new SavedMap(`${dataDir}/images/pulled.json`);
    this.#allPulls = new SavedMap(`${dataDir}/images/all_pulls.json`);
    this.#builds = new SavedMap(`${dataDir}/images/builds.json`);
  }

  /** `onPull` gets the name of each image that the engine pulls. */
  start(cluster: NodeImages, onPull: (name: string) => void): void {
    this.#cluster = cluster;
    const record = (name: string): void => {
      this.#allPulls.set(name, Date.now());
      onPull(name);
    };
    this.#group.go("pulls", (signal) => followPulls(this.#engine, record, signal));
    this.#group.go("disk", (signal) => this.#watchDisk(signal));
    this.#cleanAfter(CLEAN_EVERY_MS);
  }

  async close(): Promise<void> {
    await this.#group.stop();
    this.#cancelCleaning();
    await this.#pulled.close();
    await this.#allPulls.close();
    await this.#builds.close();
  }

  /** Remembers an image that was pulled for a task, so that a cleanup may remove it later. */
  pulled(name: string): void {
    this.#pulled.set(name, Date.now());
  }

  /** Whether fleet has pulled this name or id, and no person has since. */
  owns(name: string): boolean {
    const pulls = { pulled: this.#pulled.all, allPulls: this.#allPulls.all };
    return pulls.pulled.has(name) && !pulledByPerson(pulls)(name);
  }

  /** Remembers a build of fleet that has just ended, and its image if it has made one. */
  async built(image: string, tookMs: number, signal: AbortSignal): Promise<void> {
    const nowMs = Date.now();
    this.#builds.set(image, [nowMs - tookMs, nowMs]);
    const found = await engineFind<{ Id: string }>(this.#engine, `/images/${image}/json`, signal);
    if (found) { for (const name of [found.Id, withoutBuildTag(image)]) this.pulled(name); }
  }

  /** Brings the next cleanup forward, because a disk is full. */
  noSpace(): void {
    if (this.#isCleaning) return;
    this.#isCleaning = true;
    this.#cleanAfter(CLEAN_SOON_MS);
  }

  /** Deletes unneeded files now, including fairly recent ones. Returns the freed bytes. */
  prune(): Promise<number> {
    return this.#sweep(PRUNE_AGE_MS);
  }

  /**
   * Deletes files that this node does not have to keep. Also reports to the leader any files that
   * the node should have but does not. Returns the freed bytes.
   */
  async #sweep(minAgeMs: number): Promise<number> {
    const signal = AbortSignal.timeout(SWEEP_TIMEOUT_MS);
    const held = new Set(await this.#cluster!.held(signal));
    const lost: string[] = [];
    for (const digest of held) if (!await this.#files.has(digest)) lost.push(digest);
    if (lost.length > 0) await this.#cluster!.lost(lost, signal);
    return await this.#files.sweep(held, minAgeMs);
  }

  /**
   * Polls the agent's own disk and triggers cleanups while it is full. Normally a failed pull
   * triggers a cleanup. But when this disk is full, the agent cannot save new tasks and rejects
   * them before any pull starts.
   */
  async #watchDisk(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await sleep(realClock, untilBeat(realClock, WATCH_DISK_MS), signal).catch(() => {});
      try {
        if (disk(this.#folder).free < LAST_BYTES) this.noSpace();
      } catch (error) {
        this.#logger.log("debug", "the free space is unknown", { error: messageOf(error) });
      }
    }
  }

  #cleanAfter(delayMs: number): void {
    if (this.#group.signal.aborted) return;
    this.#cancelCleaning();
    this.#cancelCleaning = realClock.after(delayMs, () => {
      this.#isCleaning = true;
      this.#clean().catch((error: unknown) =>
        this.#logger.log("debug", "unneeded images were not removed", { error: messageOf(error) })
      ).finally(() => {
        this.#isCleaning = false;
        this.#cleanAfter(CLEAN_EVERY_MS);
      });
    });
  }

  async #cleanCache(signal: AbortSignal): Promise<void> {
    if (realClock.monotonic() < this.#cacheDueMs) return;
    this.#cacheDueMs = realClock.monotonic() + CLEAN_CACHE_EVERY_MS;
    const facts = { builds: [...this.#builds.all.values()], nowMs: Date.now() };
    await cleanBuildCache(this.#engine, facts, signal).catch((error: unknown) =>
      this.#logger.log("warn", "old build cache was not removed", { error: messageOf(error) })
    );
  }

  /**
   * Deletes files that this node does not have to keep. If a disk is nearly full, also removes old
   * images from the cluster and fleet's unneeded images and build cache from the engine.
   */
  async #clean(): Promise<void> {
    await this.#sweep(MIN_AGE_MS);
    const signal = AbortSignal.timeout(CLEAN_TIMEOUT_MS);
    const { percent, images } = await this.#cluster!.needed(signal);
    if (percent === 0) return;
    const { free, total } = disk(this.#folder);
    if (100 * (1 - free / total) >= percent) {
      await this.#cluster!.full(signal);
      // This also deletes the layers of a slow push, so it waits until little room is left.
      await (free / total < NEARLY_FULL ? this.prune() : this.#sweep(MIN_AGE_MS));
    }
    const pulls = { pulled: this.#pulled.all, allPulls: this.#allPulls.all };
    const options = { ...pulls, percent, needed: images, nowMs: Date.now(), diskOf: disk };
    const cleanCache = () => this.#cleanCache(signal);
    const removed = await cleanImages(this.#engine, { ...options, cleanCache }, signal);
    if (removed.length > 0) {
      const names = removed.join(", ");
      this.#logger.log("info", "the disk was getting full: removed images", { images: names });
    }
  }
}
