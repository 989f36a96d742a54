import { pause } from "../adapters/docker/abortable.ts";
import type { EngineApi } from "../adapters/docker/engine.ts";
import { cleanImages, followPulls } from "../adapters/docker/image_cleanup.ts";
import { BlobStore } from "../adapters/images/blob_store.ts";
import { PulledNames } from "../adapters/images/pulled_names.ts";
import { serveLoopback } from "../adapters/images/loopback.ts";
import type { LoopbackRegistry } from "../adapters/images/loopback.ts";
import { disk } from "../adapters/health/machine.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import type { ClusterImages } from "../api/registry/ports.ts";
import { registryApp } from "../api/registry/registry.ts";
import { parseHostPort } from "../base/addresses.ts";
import { FleetError, messageOf } from "../base/errors.ts";
import { Group } from "../base/group.ts";
import type { HttpAnswer } from "../base/http/answer.ts";
import { resultLines } from "../base/http/result_lines.ts";
import type { Logger } from "../base/log.ts";
import { clusterImage, IMAGE_REGISTRY, isDigest } from "../model/image.ts";
import type { NodeImages } from "../roles/images/node_images.ts";

/** How often the node looks for unneeded images. */
const CLEAN_EVERY_MS = 5 * 60_000;
/** Delay of the cleanup after a disk was found full. */
const CLEAN_SOON_MS = 2_000;
/** How often the node checks whether its data directory has less than {@link LAST_BYTES} free. */
const WATCH_DISK_MS = 5_000;
const LAST_BYTES = 16 * 1024 * 1024;
/** Minimum age of files that are deleted: younger files may belong to a push that has not ended. */
const MIN_AGE_MS = 2 * 60 * 60_000;
/**
 * The minimum age on a full disk, and for a cleanup that a user requests. A push that relies on a
 * file resets the file's age.
 */
const PRUNE_AGE_MS = 10 * 60_000;
const SWEEP_TIMEOUT_MS = 60_000;
const CLEAN_TIMEOUT_MS = 4 * 60_000;

/**
 * This node's part in storing the cluster's images: the files, the registry for the node's engine,
 * and the answers to the leader's requests.
 */
export class OwnImages {
  readonly files: BlobStore;
  readonly #engine: EngineApi;
  readonly #logger: Logger;
  /** Pulls for tasks. */
  readonly #pulled: PulledNames;
  /** All pulls of the engine, those of users included. */
  readonly #allPulls: PulledNames;
  readonly #group = new Group();
  readonly #folder: string;
  #registry: LoopbackRegistry | undefined;
  #cluster: NodeImages | undefined;
  #cancelCleaning: () => void = () => {};
  /** True while a cleanup runs or is about to begin. */
  #isCleaning = false;

  constructor(dataDir: string, engine: EngineApi, logger: Logger) {
    this.#engine = engine;
    this.files = new BlobStore(
      `${dataDir}/images`,
      (path) => disk(path).free,
      Date.now,
      () => this.noSpace(),
    );
    this.#logger = logger;
    this.#folder = dataDir;
    this.#pulled = new PulledNames(`${dataDir}/images/pulled.json`);
    this.#allPulls = new PulledNames(`${dataDir}/images/all_pulls.json`);
  }

  async start(cluster: NodeImages & ClusterImages): Promise<void> {
    await this.files.open();
    this.#cluster = cluster;
    const record = (name: string) => this.#allPulls.add(name, Date.now());
    this.#group.go("pulls", (signal) => followPulls(this.#engine, record, signal));
    this.#group.go("disk", (signal) => this.#watchDisk(signal));
    const app = registryApp({ files: this.files, cluster });
    const { port } = parseHostPort(IMAGE_REGISTRY, 0);
    this.#registry = await serveLoopback(port, (request) => app.fetch(request), this.#logger);
    this.#cleanAfter(CLEAN_EVERY_MS);
  }

  async close(): Promise<void> {
    await this.#group.stop();
    this.#cancelCleaning();
    await this.#registry?.close();
    await this.files.close();
    await this.#pulled.close();
    await this.#allPulls.close();
  }

  /** The cluster's login for an image's registry. The cluster's own registry needs no login. */
  async login(image: string, signal: AbortSignal): ReturnType<NodeImages["login"]> {
    return clusterImage(image) ? undefined : await this.#cluster?.login(image, signal);
  }

  /** Remembers an image that was pulled for a task, so that a cleanup may remove it later. */
  pulled(name: string): void {
    this.#pulled.add(name, Date.now());
  }

  /** Brings the next cleanup forward, because a disk is full. */
  noSpace(): void {
    if (this.#isCleaning) return;
    this.#isCleaning = true;
    this.#cleanAfter(CLEAN_SOON_MS);
  }

  /**
   * Makes the leader fetch an image from another registry, unless the cluster has the image.
   * Returns whether this node can get the image from the cluster.
   */
  async share(image: string, auth: string | undefined, signal: AbortSignal): Promise<boolean> {
    return await this.#cluster?.share(image, auth, signal) ?? false;
  }

  /** Why this node's registry does not run, for the node's description. */
  support(): { readonly Problem?: string } {
    const problem = this.#registry?.problem;
    return problem === undefined ? {} : { Problem: problem };
  }

  /**
   * Returns the answer to a request of the leader, or undefined if the request is not about images.
   */
  answer(path: string, query: URLSearchParams, signal: AbortSignal): HttpAnswer | undefined {
    switch (path) {
      case "image-file": {
        const offset = Number(query.get("offset") ?? 0);
        const body = this.files.read(query.get("digest") ?? "", offset);
        return { status: 200, contentType: "application/octet-stream", body };
      }
      case "image-upload": {
        const body = this.files.follow(query.get("upload") ?? "");
        return { status: 200, contentType: "application/octet-stream", body };
      }
      case "image-follow":
        return resultLines(() => this.#follow(query.get("upload") ?? "", signal));
      case "image-keep": {
        const digests = (query.get("files") ?? "").split(",").filter(isDigest);
        return resultLines(() => this.#keep(digests, signal));
      }
      case "image-sweep":
        return resultLines(() => this.sweep(PRUNE_AGE_MS));
    }
    return undefined;
  }

  /**
   * Deletes files that this node does not have to keep. Tells the leader which files are missing
   * although the node should have them. Returns the freed bytes.
   */
  async sweep(minAgeMs = MIN_AGE_MS): Promise<number> {
    const signal = AbortSignal.timeout(SWEEP_TIMEOUT_MS);
    const held = new Set(await this.#cluster!.held(signal));
    const lost: string[] = [];
    for (const digest of held) if (!await this.files.has(digest)) lost.push(digest);
    if (lost.length > 0) await this.#cluster!.lost(lost, signal);
    return await this.files.sweep(held, minAgeMs);
  }

  /** Stores a copy of an upload while another node is still receiving it. */
  async #follow(upload: string, signal: AbortSignal): Promise<void> {
    await this.files.put(undefined, this.#cluster!.follow(upload, signal));
  }

  async #keep(digests: readonly string[], signal: AbortSignal): Promise<void> {
    for (const digest of digests) {
      if (await this.files.size(digest) !== undefined) continue;
      await this.files.put(digest, this.#cluster!.read(digest, 0, signal));
    }
    for (const digest of digests) {
      if (await this.files.size(digest) !== undefined) continue;
      throw new FleetError("unavailable", `${digest} was deleted while the image was copied`);
    }
  }

  /**
   * Starts cleanups while the agent's own disk is full. No pull fails then, because the agent
   * rejects tasks that it cannot record.
   */
  async #watchDisk(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await pause(WATCH_DISK_MS, signal);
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

  /**
   * Deletes files that this node does not have to keep. If a disk is nearly full, also removes old
   * images from the cluster and unneeded images from the engine.
   */
  async #clean(): Promise<void> {
    await this.sweep();
    const signal = AbortSignal.timeout(CLEAN_TIMEOUT_MS);
    const { percent, images } = await this.#cluster!.needed(signal);
    if (percent === 0) return;
    const { free, total } = disk(this.#folder);
    if (100 * (1 - free / total) >= percent) {
      await this.#cluster!.full(signal);
      await this.sweep(PRUNE_AGE_MS);
    }
    const pulls = { pulled: this.#pulled.all, allPulls: this.#allPulls.all };
    const options = { ...pulls, percent, needed: images, nowMs: Date.now(), diskOf: disk };
    const removed = await cleanImages(this.#engine, options, signal);
    if (removed.length > 0) {
      const names = removed.join(", ");
      this.#logger.log("info", "the disk was getting full: removed images", { images: names });
    }
  }
}
