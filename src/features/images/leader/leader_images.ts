import { factsOf, FleetError, kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import type { Group } from "@/src/base/group.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { type Copy, earlyPlaces, imagesOfNode, mayHave, offersPushed } from "../core/catalogue.ts";
import { filesOf, findImage, isReachable } from "../model/stored_images.ts";
import { decodeFromNode } from "@/src/model/calls/from_agent.ts";
import type { FoundImage, Image, PushedImage } from "../model/image.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { clusterOf } from "@/src/model/view.ts";
import { IMAGE_CALLS } from "../model/image_calls.ts";
import { helperProgram, helpersLogin } from "../model/logins.ts";
import {
  loginInHeader,
  loginKey,
  type PullLogin,
  registryAuthHeader,
  type RegistryLogin,
  registryOf,
  repositoryOf,
} from "@/src/model/images/registry_login.ts";
import type { RpcContext, RpcStream } from "@/src/model/calls/rpc.ts";
import { ImageCall, type LookedUp, type StoredFiles } from "../model/calls.ts";
import { MissingImages } from "./missing_images.ts";
import { missingImages } from "../core/missing.ts";
import { neededImages } from "../core/needed_images.ts";
import { OldImages } from "./old_images.ts";
import { PublicImages } from "./public_images.ts";
import { Lookups } from "./lookups.ts";
import type { RemoteRepository } from "@/src/model/images/remote_image.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { ImageCopies } from "./copies.ts";
import { EarlyCopies } from "./early_copies.ts";
import { rescuedImage } from "../model/rescued_image.ts";
import { IMAGE_REGISTRY, isDigest, storedAs } from "@/src/model/images/cluster_image.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { maybeStoreFromEngine } from "../rescue_image.calls.ts";

/**
 * A file is sent in messages of this size. Each message fits into one frame, so the receiver does
 * not have to reassemble it.
 */
const MESSAGE_BYTES = 64 * 1024;

export interface LeaderImagesOptions
  extends Pick<Leader, "nodeId" | "store" | "clock" | "logger" | "ask" | "perform"> {
  /** Connects to an image's external registry. @throws FleetError */
  readonly openPublic: (
    image: string,
    login: PullLogin | undefined,
    signal: AbortSignal,
  ) => Promise<RemoteRepository>;
  /** The files on the leader's own node. */
  readonly files: StoredFiles;
  /**
   * Runs a credential helper on this manager and returns its output for `registry`; undefined if
   * the helper fails.
   */
  readonly credentialsOf: (helper: string, registry: string) => Promise<string | undefined>;
}

/**
 * The leader's side of image storage: tracks which nodes have which files, relays files between
 * nodes, and tells nodes to store copies.
 */
export class LeaderImages {
  readonly #options: LeaderImagesOptions;
  readonly #copies: ImageCopies;
  readonly #public: PublicImages;
  readonly #old: OldImages;
  readonly #early: EarlyCopies;
  readonly #lookups = new Lookups();

  constructor(options: LeaderImagesOptions) {
    this.#options = options;
    this.#public = new PublicImages({
      ...options,
      open: async (image, auth, signal) => {
        const { remote, place } = await this.#open(image, auth, signal);
        return this.#lookups.around(remote, place);
      },
      read: (digest, signal) => this.read(options.nodeId, digest, 0, signal),
      put: async (image) => {
        await options.perform("image.put", { image, nodeId: options.nodeId });
      },
    });
    this.#old = new OldImages({
      ...options,
      remove: async (id) => void await options.perform("image.remove", { id, force: false }),
    });
    const missing = new MissingImages({
      ...options,
      fetch: (image, auth) => this.#public.fetchWhole(image, auth),
      storeFromEngine: async (image, signal) => void await this.#storeFromEngine(image, signal),
    });
    this.#copies = new ImageCopies({
      ...options,
      leaderId: options.nodeId,
      copy: (copy, signal) => this.#copy(copy, signal),
      forget: () => this.#old.forget(),
      fetchMissing: (signal) => missing.fetch(signal),
    });
    this.#early = new EarlyCopies({
      ...options,
      placesFor: (upload, pusher) => earlyPlaces(options.store, upload, pusher, options.nodeId),
    });
  }

  start(group: Group): void {
    this.#public.start(group.signal);
    this.#copies.start(group);
  }

  /** Serves one request from a node, which is identified by its certificate. */
  async serve(stream: RpcStream, { peer }: RpcContext): Promise<void> {
    if (peer.role === "anonymous") throw new FleetError("forbidden", "no certificate");
    const call = decodeFromNode(ImageCall, stream.meta, "images.ask");
    await stream.send({ result: await this.answer(peer.nodeId, call, stream.signal) ?? null });
    if (call.ask !== "read") return;
    const { digest = "", offset = 0, upload } = call;
    const bytes = upload === undefined
      ? this.read(peer.nodeId, digest, offset, stream.signal)
      : this.follow(peer.nodeId, upload, stream.signal);
    for await (const piece of bytes) {
      // Queue all messages for this piece of the file at once, so that the connection sends them in
      // few writes.
      const sends: Promise<void>[] = [];
      for (let at = 0; at < piece.length; at += MESSAGE_BYTES) {
        sends.push(stream.send(piece.subarray(at, at + MESSAGE_BYTES)));
      }
      await Promise.all(sends);
    }
  }

  /**
   * Returns the result of a node's request. A `read` request has no result: this method returns
   * undefined, and {@link serve} sends the bytes.
   * @throws FleetError
   */
  async answer(nodeId: string, call: ImageCall, signal: AbortSignal): Promise<unknown> {
    const { store } = this.#options;
    switch (call.ask) {
      case "find":
        return this.#find(nodeId, call.name ?? "", call.reference ?? "");
      case "tags":
        return [...store.all("image")]
          .filter(({ Name, Digest }) => Name === call.name && this.#allows(nodeId, Digest))
          .flatMap(({ Tags }) => Tags).sort();
      case "size":
        return this.#size(nodeId, call.digest ?? "");
      case "held":
        return [...store.all("image")].filter(({ Nodes }) => Nodes.includes(nodeId))
          .flatMap(({ Digest, Blobs }) => [Digest, ...Blobs.map((blob) => blob.Digest)]);
      case "needed":
        return neededImages(store);
      case "login":
        return await this.#login(nodeId, call.name ?? "");
      case "share":
        if (!call.name?.includes("@")) return offersPushed(store, nodeId, call.name ?? "");
        return this.#uses(nodeId, (image) => image === call.name) &&
          await this.#share(call.name, call.auth, signal);
      case "rescued":
        return this.#rescued(nodeId, call.name ?? "");
      case "fetched":
        return this.#public.fetchedBytes;
      case "look-up":
        if (store.get("node", nodeId)?.Role !== "manager") return undefined;
        return await this.#lookUp(call.name ?? "", call.auth, signal);
      case "full":
        // The cluster may have the only copy of a pushed image, so a person must ask for this.
        if (clusterOf(store)?.Policy?.ImageCleanup) await this.#old.giveUp(nodeId);
        return undefined;
      case "lost":
        await this.#lost(nodeId, new Set(call.digests ?? []));
        return undefined;
      case "early": {
        const { name = "", upload = "" } = call;
        await this.#early.begin(nodeId, { name, upload }, signal);
        return undefined;
      }
      case "put":
        if (!call.image) throw new FleetError("invalid", "no image was given");
        await this.#put(nodeId, call.image, signal);
    }
    return undefined;
  }

  /**
   * The bytes of a file from `offset` on, from this node's disk or from another node that has the
   * file.
   * @throws FleetError invalid, forbidden, not-found, unavailable
   */
  async *read(
    nodeId: string,
    digest: string,
    offset: number,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const { files } = this.#options;
    if (!isDigest(digest)) throw new FleetError("invalid", `"${digest}" is not a digest`);
    if (!this.#allows(nodeId, digest)) throw notAllowed(digest);
    const holders = this.#holders(digest, nodeId);
    const isHere = async () => await files.size(digest) !== undefined;
    // A file that no node has yet may belong to an image that this leader is fetching.
    if (holders.length === 0 && !await isHere()) await this.#public.arrived(digest);
    if (await isHere()) return yield* files.read(digest, offset);
    const failures: string[] = [];
    let at = offset;
    for (const node of holders) {
      try {
        const body = await callNode(this.#options, node.ID, IMAGE_CALLS["image-file"], {
          digest,
          offset: at,
        }, { signal });
        for await (const piece of body) {
          at += piece.length;
          yield piece;
        }
        return;
      } catch (error) {
        signal.throwIfAborted();
        failures.push(`${nodeName(node)}: ${messageOf(error)}`);
      }
    }
    throw new FleetError(
      "unavailable",
      `no node that has ${digest} answers${failures.length > 0 ? ` (${failures.join("; ")})` : ""}`,
    );
  }

  /** The bytes of an upload that another node is still receiving. @throws FleetError forbidden */
  follow(nodeId: string, upload: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    return this.#early.read(nodeId, upload, signal);
  }

  /**
   * The login for an image's registry. Undefined if the cluster has no such login, or if the
   * requesting node is a worker that has no task with an image from this registry. The login is
   * looked up for every pull, so that short-lived credentials are always fresh.
   */
  async #login(
    nodeId: string,
    image: string,
  ): Promise<{ readonly auth: string; readonly name: string } | undefined> {
    const registry = registryOf(image);
    if (!this.#uses(nodeId, (own) => registryOf(own) === registry)) return undefined;
    const login = await this.#credentials(registry);
    if (!login) return undefined;
    const { Helper } = this.#storedLogin(registry) ?? {};
    const name = Helper === undefined ? login.username ?? "" : helperProgram(Helper);
    return { auth: registryAuthHeader(registry, login), name };
  }

  async #open(image: string, auth: string | undefined, signal: AbortSignal) {
    const { registry, name } = repositoryOf(image);
    const login = auth === undefined ? await this.#credentials(registry) : loginInHeader(auth);
    const place = JSON.stringify([registry, name, login?.username, login?.password]);
    return { place, remote: await this.#options.openPublic(image, login, signal) };
  }

  /** @throws FleetError if the registry refuses or cannot be reached, except at its limit */
  async #lookUp(image: string, auth: string | undefined, signal: AbortSignal): Promise<LookedUp> {
    const { remote, place } = await this.#open(image, auth, signal);
    const tag = taggedImage(image).split(":").at(-1)!;
    try {
      return { status: 200, body: await this.#lookups.describe(remote, place, tag) };
    } catch (error) {
      if (factsOf(error)?.retryAfterMs === undefined) throw error;
      return { status: 500, body: { message: `toomanyrequests: ${messageOf(error)}` } };
    }
  }

  #storedLogin(registry: string): RegistryLogin | undefined {
    return clusterOf(this.#options.store)?.RegistryLogins
      ?.find(({ Server }) => Server === registry);
  }

  /** @throws FleetError unavailable when the credential helper returns no login */
  async #credentials(registry: string): Promise<PullLogin | undefined> {
    const login = this.#storedLogin(registry);
    if (login?.Helper === undefined) {
      return login && { username: login.Username, password: login.Password };
    }
    const name = helperProgram(login.Helper);
    const found = helpersLogin(await this.#options.credentialsOf(name, loginKey(registry)));
    if (found) return found;
    // Name this manager in the message. The credential helper failed here, but users see the error
    // on tasks that run on other nodes.
    const own = this.#options.store.get("node", this.#options.nodeId);
    const place = own ? nodeName(own) : "the leader";
    throw new FleetError("unavailable", `${name} on ${place} has no login for ${registry}`);
  }

  /** Whether the node is a manager, or needs an image for which `isIt` returns true. */
  #uses(nodeId: string, isIt: (image: string) => boolean): boolean {
    const { store } = this.#options;
    if (store.get("node", nodeId)?.Role === "manager") return true;
    return imagesOfNode(store, nodeId).some(({ name }) => isIt(name));
  }

  /** The name from which the node can pull the rescued copy of one of its images. */
  #rescued(nodeId: string, image: string): string | undefined {
    const copy = rescuedImage(this.#options.store, image);
    if (!copy || !this.#uses(nodeId, (own) => own === image)) return undefined;
    return `${IMAGE_REGISTRY}/${copy.Name}@${copy.Digest}`;
  }

  /** Just after a second node has joined, an image can still be only in the first one's engine. */
  async #share(image: string, auth: string | undefined, signal: AbortSignal): Promise<boolean> {
    if (await this.#public.ensure(image, auth)) return true;
    if (!missingImages(this.#options.store).has(image)) return false;
    return await this.#storeFromEngine(image, signal) && await this.#public.ensure(image, auth);
  }

  #storeFromEngine(image: string, signal: AbortSignal): Promise<boolean> {
    return maybeStoreFromEngine(this.#options, { image, onlyHeld: true }, signal).catch((cause) => {
      const error = messageOf(cause);
      this.#options.logger.log("warn", "an image was not stored", { image, error });
      return false;
    });
  }

  #find(nodeId: string, name: string, reference: string): FoundImage | undefined {
    const { store } = this.#options;
    const known = findImage(store, name, reference);
    // If no running node has the image's files, report the image as unknown, so that the next push
    // restores the image. The engine would not push a manifest that the cluster claims to have.
    const image = known && isReachable(store, known) ? known : this.#public.find(name, reference);
    if (!image) return undefined;
    // A node that stores the image needs no permission, because it has the files already.
    const isOwn = "Nodes" in image && image.Nodes.includes(nodeId);
    if (!isOwn && !this.#allows(nodeId, image.Digest)) throw notAllowed(`${name}:${reference}`);
    return { Digest: image.Digest, MediaType: image.MediaType, Size: image.Size };
  }

  /**
   * Returns the size of a file that the requesting node does not have. Returns undefined if the
   * node may not read the file, or if the file is unavailable (no other running node has it and
   * this leader is not fetching it). When the answer is undefined, an engine that is pushing an
   * image uploads the file again.
   */
  #size(nodeId: string, digest: string): number | undefined {
    if (!this.#allows(nodeId, digest)) return undefined;
    const { store } = this.#options;
    for (const image of store.all("image")) {
      if (!isReachable(store, image, nodeId)) continue;
      if (image.Digest === digest) return image.Size;
      const blob = image.Blobs.find(({ Digest }) => Digest === digest);
      if (blob) return blob.Size;
    }
    return this.#public.size(digest);
  }

  async #put(nodeId: string, image: PushedImage, signal: AbortSignal): Promise<void> {
    const { perform, store, nodeId: ownId } = this.#options;
    const { id } = await perform("image.put", { image, nodeId }).catch((error: unknown) => {
      const own = store.get("node", ownId);
      if (!own || !factsOf(error)?.isLogFull) throw error;
      // Name the leader as the node whose disk is full, because the user may be pushing the image
      // to a different node.
      const message = withCause(`the disk of ${nodeName(own)} is full`, error);
      throw new FleetError(kindOf(error), message);
    });
    await this.#copies.settled(id, signal);
  }

  /** Makes a node store all files of an image; the node gets missing files through this leader. */
  async #copy({ image, node }: Copy, signal: AbortSignal): Promise<void> {
    await this.#early.arrived(node.ID, image.Name, signal);
    const digests = [image.Digest, ...image.Blobs.map(({ Digest }) => Digest)];
    await callNode(
      this.#options,
      node.ID,
      IMAGE_CALLS["image-keep"],
      { files: digests.join(",") },
      { signal },
    );
    await this.#options.perform("image.place", { id: image.ID, nodeId: node.ID, isThere: true });
  }

  /**
   * Records that a node has lost these files: removes the node from each affected image's `Nodes`
   * list.
   */
  async #lost(nodeId: string, digests: ReadonlySet<string>): Promise<void> {
    const { store, perform } = this.#options;
    const isHit = ({ Digest, Blobs, Nodes }: Image) =>
      Nodes.includes(nodeId) &&
      (digests.has(Digest) || Blobs.some((blob) => digests.has(blob.Digest)));
    for (const { ID } of [...store.all("image")].filter(isHit)) {
      await perform("image.place", { id: ID, nodeId, isThere: false });
    }
  }

  /** Returns the running nodes that have the file with this digest, excluding the node `asker`. */
  #holders(digest: string, asker: string): Node[] {
    const { store } = this.#options;
    const has = ({ Digest, Blobs }: Image) =>
      Digest === digest || Blobs.some((blob) => blob.Digest === digest);
    const ids = new Set([...store.all("image")].filter(has).flatMap(({ Nodes }) => Nodes));
    return [...ids].flatMap((id) => {
      const node = store.get("node", id);
      return node && id !== asker && node.Status.State !== "down" ? [node] : [];
    });
  }

  /**
   * Whether a node may read a file. Managers may read every file. A worker may only read images
   * that its tasks use or that it must store.
   */
  #allows(nodeId: string, digest: string): boolean {
    const { store } = this.#options;
    if (store.get("node", nodeId)?.Role === "manager") return true;
    const isComing = this.#uses(nodeId, (image) => {
      const stored = storedAs(image);
      return stored !== undefined && this.#public.has(stored, digest);
    });
    return isComing ||
      this.#copies.imagesFor(nodeId).some((image) => filesOf(store, image).has(digest)) ||
      mayHave(store, nodeId, digest);
  }
}

function notAllowed(what: string): FleetError {
  return new FleetError(
    "forbidden",
    `${what}: a worker gets only the images of its own tasks; pull it on a manager`,
  );
}
