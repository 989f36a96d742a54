import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import { BlobStore } from "../adapters/blob_store.ts";
import { ClassicStore, packInProcess } from "../adapters/classic_store.ts";
import { openEngineImage } from "../adapters/engine_images.ts";
import { findInEngine, LOOPBACK, originOf } from "../adapters/image_origin.ts";
import { MovedTags } from "../adapters/moved_tags.ts";
import type { TagRequest } from "@/src/adapters/docker/cluster_images.ts";
import { type LoopbackRegistry, serveLoopback } from "../adapters/loopback.ts";
import { disk } from "@/src/adapters/health/machine.ts";
import { rescueName, rescueTag } from "../model/rescued_image.ts";
import { IMAGE_CALLS, type ImageOrigin } from "../model/image_calls.ts";
import { nameInEngine, pushByEngine, unnameInEngine } from "../adapters/engine_push.ts";
import { importFromEngine } from "../handlers/import.ts";
import type { ImportTarget, LocalImages } from "../handlers/ports.ts";
import { registryApp } from "../routes/registry_protocol.ts";
import { parseHostPort } from "@/src/base/addresses.ts";
import { abortable } from "@/src/base/abortable.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { LOOKUP_MS } from "@/src/model/images/pinned_image.ts";
import { loginInHeader, registryOf } from "@/src/model/images/registry_login.ts";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { NodeImages } from "../node_images.node.ts";
import { ImageCleanup } from "./image_cleanup.ts";
import { ownCommand } from "@/src/wiring/own_command.ts";
import { clusterImage, IMAGE_REGISTRY, isDigest } from "@/src/model/images/cluster_image.ts";
import type { Host } from "@/src/features/node_part.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import type { Manager } from "@/src/roles/manager/manager.ts";
import { LeaderImages } from "../leader/leader_images.ts";
import { LeaderStreams } from "@/src/roles/node/leader_streams.ts";
import { findImage } from "../model/stored_images.ts";
import { openPublic } from "@/src/adapters/registry/public_registry.ts";
import { runHelper } from "@/src/adapters/host/run_helper.ts";
import { realClock } from "@/src/adapters/host/real_clock.ts";
import { isOnPath } from "@/src/base/installed.ts";
import { helperProgram, isHelperName } from "../model/logins.ts";
import { PendingImages } from "../adapters/pending_images.ts";
import { engineCopy, heldName } from "../model/engine_copy.ts";
import { engineFind } from "@/src/adapters/docker/engine.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";

/**
 * Time limit for a Docker credential helper to return a registry login. Tasks on any node may be
 * waiting for that login.
 */
const HELPER_TIMEOUT_MS = 20_000;
/** A container waits no longer for its image's name, because the registry may be out of reach. */
const MOVE_TAG_MS = 5_000;
/** Time limit for getting a new copy of a damaged file. */
const REPLACE_MS = 60 * 60_000;

/**
 * This node's side of the cluster's image store. Holds the image files, serves a registry to the
 * node's engine, and answers the leader's requests.
 */
export class OwnImages {
  readonly files: BlobStore;
  readonly cluster: NodeImages;
  readonly #cleanup: ImageCleanup;
  readonly #classic: ClassicStore;
  readonly #tags: MovedTags;
  readonly #pending: PendingImages;
  readonly #local: LocalImages;
  readonly #host: Host;
  readonly #closed = new AbortController();
  #registry: LoopbackRegistry | undefined;
  #leader: LeaderImages | undefined;

  constructor(host: Host) {
    const { options: { dataDir }, engine, logger, node } = host;
    this.files = new BlobStore(
      `${dataDir}/images`,
      (path) => disk(path).free,
      Date.now,
      () => this.#cleanup.noSpace(),
      (digest) => void this.#replace(digest),
    );
    this.#cleanup = new ImageCleanup(dataDir, engine, this.files, logger);
    this.#tags = new MovedTags(engine, `${dataDir}/images/moved_tags.json`);
    this.#pending = new PendingImages({
      path: `${dataDir}/images/pending.json`,
      clock: realClock,
      logger,
      hold: (id, target) => nameInEngine(engine, id, target, this.#closed.signal),
      release: (target) => unnameInEngine(engine, target),
      store: async (id, target, signal) => {
        if (!await engineFind(engine, `/images/${id}/json`, signal)) return false;
        await this.keep(id, target, signal);
        return true;
      },
    });
    const pack = packInProcess(ownCommand());
    this.#classic = new ClassicStore(`${dataDir}/images/layers.json`, pack);
    this.#local = {
      open: (reference, signal) => openEngineImage(engine, this.#classic, reference, signal),
      built: (reference, tookMs, signal) => this.#cleanup.built(reference, tookMs, signal),
    };
    this.#host = host;
    const streams = new LeaderStreams(() => node.member());
    this.cluster = new NodeImages({
      nodeId: () => node.member().identity.nodeId,
      leader: () => this.leaderOn(node.member().manager),
      open: (call, signal) => streams.open("images.ask", call, signal),
      remove: async (name, reference, signal) => {
        const { value: image } = await node.read((view) => findImage(view, name, reference));
        if (!image) {
          throw new FleetError("not-found", `the cluster has no image ${name}:${reference}`);
        }
        const tag = image.Digest === reference ? {} : { tag: reference };
        await node.call("image.remove", { id: image.ID, ...tag, force: false }, signal);
      },
      clock: realClock,
    });
  }

  async start(): Promise<void> {
    await this.files.open();
    const { cluster } = this;
    const app = registryApp({ files: this.files, cluster, local: this.#local });
    const { port } = parseHostPort(IMAGE_REGISTRY, 0);
    this.#registry = await serveLoopback(port, (request) => app.fetch(request), this.#host.logger);
    this.#cleanup.start(cluster, (name) => this.#tags.notePull(name));
    this.#pending.start();
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#pending.close();
    await this.#cleanup.close();
    await this.#registry?.close();
    await this.files.close();
    await this.#classic.close();
    await this.#tags.close();
  }

  /**
   * Returns the login that the cluster has stored for an image's registry. The cluster's own
   * registry needs no login.
   */
  async login(image: string, signal: AbortSignal): ReturnType<NodeImages["login"]> {
    return clusterImage(image) ? undefined : await this.cluster.login(image, signal);
  }

  pulled(name: string): void {
    this.#cleanup.pulled(name);
  }

  owns(name: string): boolean {
    return this.#cleanup.owns(name);
  }

  async maybeMoveTag(request: TagRequest, signal: AbortSignal): Promise<void> {
    const [{ engine, logger }, { tag, auth }] = [this.#host, request];
    const limit = AbortSignal.any([signal, AbortSignal.timeout(MOVE_TAG_MS)]);
    const open = async (): ReturnType<typeof openPublic> => {
      const login = loginInHeader(auth) ?? loginInHeader((await this.login(tag, limit))?.auth);
      return await openPublic(engine, tag, login, limit);
    };
    await abortable(this.#tags.maybeMove(request, open, limit), limit).catch((error: unknown) =>
      logger.log("debug", "a tag keeps its image", { tag, error: messageOf(error) })
    );
  }

  isMovedTag(tag: string, id: string): boolean {
    return this.#tags.has(tag, id);
  }

  copyFailed(image: string, reason: string): void {
    const message = "the cluster's copy of an image failed, so this node asks the image's registry";
    this.#host.logger.log("warn", message, { image, reason });
    this.#host.logger.faults?.note("image-copy-unused", image);
  }

  noSpace(): void {
    this.#cleanup.noSpace();
  }

  /**
   * Makes the leader fetch an image from another registry, unless the cluster already has it.
   * Returns whether this node can get the image from the cluster.
   */
  async share(image: string, auth: string | undefined, signal: AbortSignal): Promise<boolean> {
    return await this.cluster.share(image, auth, signal);
  }

  /** Stores the image `id` of this node's engine in the cluster, and returns its digest there. */
  async keep(id: string, target: ImportTarget, signal: AbortSignal): Promise<string> {
    const { files, cluster } = this;
    await importFromEngine({ files, cluster, local: this.#local }, id, target, signal)
      .catch((error) => {
        if (kindOf(error) !== "unimplemented") throw error;
        return pushByEngine(this.#host.engine, id, target, signal);
      });
    const stored = await cluster.find(target.name, target.tag, signal);
    if (!stored) throw new FleetError("unavailable", "it was removed at once");
    return stored.Digest;
  }

  keepLater(id: string, target: ImportTarget): Promise<void> {
    return this.#pending.add(id, target);
  }

  /** Only an image whose digest is its id can be stored: one of containerd's store, or a pending one. */
  async #maybeStore(
    { image, onlyHeld }: { readonly image: string; readonly onlyHeld: boolean },
    signal: AbortSignal,
  ): Promise<boolean> {
    const tag = withoutDigest(image);
    const digest = digestIn(image) ?? "";
    const target = isDigest(digest) ? engineCopy(tag, digest) : undefined;
    if (!target) return false;
    if (await abortable(this.#pending.storeNow(target), signal)) return true;
    const path = `/images/${encodeURIComponent(onlyHeld ? heldName(tag) : digest)}/json`;
    const found = await engineFind<{ Id: string }>(this.#host.engine, path, signal);
    return found?.Id === digest && await this.keep(digest, target, signal) === digest;
  }

  rescued(image: string, signal: AbortSignal): Promise<string | undefined> {
    return this.cluster.rescued(image, signal);
  }

  /** Tries the same logins as a pull: the service's, and then the cluster's. */
  async #origin(
    image: string,
    auth: string | undefined,
    signal: AbortSignal,
  ): Promise<ImageOrigin> {
    const { engine } = this.#host;
    const origin = auth === undefined ? "gone" : await originOf(engine, image, auth, signal);
    if (origin !== "gone") return origin;
    return await originOf(engine, image, (await this.login(image, signal))?.auth, signal);
  }

  async #rescue(image: string, signal: AbortSignal): Promise<string> {
    const found = await findInEngine(this.#host.engine, image, signal);
    if (!found) return "";
    const target = { name: rescueName(image), tag: rescueTag(found.Id) };
    return await this.keep(found.Id, target, signal);
  }

  fetched(signal: AbortSignal): Promise<number> {
    return this.cluster.fetched(signal);
  }

  /** The answer to `GET /distribution/IMAGE/json`; undefined if the engine must give it. */
  async lookUp(
    image: string,
    auth: string | undefined,
    signal: AbortSignal,
  ): Promise<Response | undefined> {
    if (!isImageReference(image) || image.includes("@") || LOOPBACK.test(registryOf(image))) return;
    const limit = AbortSignal.any([signal, AbortSignal.timeout(LOOKUP_MS.leader)]);
    const found = await abortable(this.cluster.lookUp(image, auth, limit), limit).catch(() => {});
    return found ? Response.json(found.body, { status: found.status }) : undefined;
  }

  /**
   * Returns the image support status to publish in this node's description. If the node's registry
   * is not running, `Problem` gives the reason.
   */
  support(): { readonly Problem?: string } {
    const problem = this.#registry?.problem;
    return problem === undefined ? {} : { Problem: problem };
  }

  lead(leader: Leader): void {
    const { engine } = this.#host;
    const images = new LeaderImages({
      ...leader,
      files: this.files,
      async openPublic(image, login, signal) {
        const opened = await openPublic(engine, image, login, signal);
        if (!opened.hasMirror) return opened;
        throw new FleetError("unavailable", "the engine has a mirror for Docker Hub");
      },
      credentialsOf: (helper, registry) =>
        runHelper(helper, ["get"], registry, { timeoutMs: HELPER_TIMEOUT_MS }),
    });
    this.#leader = images;
    images.start(leader.group);
  }

  /** The leader's side of the image store; undefined unless `manager` leads. */
  leaderOn(manager: Manager | undefined): LeaderImages | undefined {
    return manager?.leaderWork && this.#leader;
  }

  calls(): NodeCalls {
    return serveCalls(IMAGE_CALLS, {
      "credential-helper": ({ name }) => ({
        Installed: isHelperName(name) && isOnPath(helperProgram(name)),
      }),
      "image-file": ({ digest, offset }) => this.files.read(digest, offset),
      "image-upload": ({ upload }) => this.files.follow(upload),
      "image-follow": ({ upload }, { signal }) => this.#follow(upload, signal),
      "image-keep": ({ files }, { signal }) =>
        this.#keep(files.split(",").filter(isDigest), signal),
      "image-store": (request, { signal }) => this.#maybeStore(request, signal),
      "image-origin": ({ image, auth }, { signal }) => this.#origin(image, auth, signal),
      "image-rescue": ({ image }, { signal }) => this.#rescue(image, signal),
      "image-sweep": () => this.#cleanup.prune(),
    });
  }

  /**
   * Streams an image file from another node while the file is still being uploaded to that node,
   * and stores a local copy.
   */
  async #follow(upload: string, signal: AbortSignal): Promise<void> {
    await this.files.put(undefined, this.cluster.follow(upload, signal));
  }

  /**
   * Fetches a new copy of a file that was deleted because it was damaged. Reports the file as lost
   * only if the fetch fails. The report is a last resort: it makes the cluster stop using this
   * node's other files of the same image, although they may be the last good copies.
   */
  async #replace(digest: string): Promise<void> {
    const message = "a file of an image was damaged on this disk, and is deleted";
    this.#host.logger.faults?.note("disk-damage");
    this.#host.logger.log("warn", message, { digest });
    const cluster = this.cluster;
    const signal = AbortSignal.any([this.#closed.signal, AbortSignal.timeout(REPLACE_MS)]);
    try {
      if (!(await cluster.held(signal)).includes(digest)) return;
      // Try only once. Until the loss is reported, a push assumes that this node has the file.
      await this.files.put(digest, cluster.readOnce(digest, 0, signal));
    } catch {
      // If this report fails too, the next sweep repeats it.
      await cluster.lost([digest], signal).catch(() => {});
    }
  }

  async #keep(digests: readonly string[], signal: AbortSignal): Promise<void> {
    for (const digest of digests) {
      if (await this.files.size(digest) !== undefined) continue;
      await this.files.put(digest, this.cluster.read(digest, 0, signal));
    }
    for (const digest of digests) {
      if (await this.files.size(digest) !== undefined) continue;
      throw new FleetError("unavailable", `${digest} was deleted while the image was copied`);
    }
  }
}
