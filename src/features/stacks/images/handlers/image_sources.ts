/**
 * What one deployment learns about its images from this node's engine, from the registries and from
 * the cluster. A plan can be made several times, so the answers are kept until the request ends.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { distribution } from "@/src/api/routes/services/image_digest.ts";
import { type LookupLogins, lookupLogins } from "@/src/api/routes/services/lookup_logins.ts";
import { hasRepository, storedManifests } from "@/src/features/images/model/engine_copy.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import type { Distribution } from "@/src/model/images/pinned_image.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { type EngineImage, EngineImages } from "./engine_images.ts";
import { type Pulled, pullForDeployment } from "./pull_for_deployment.ts";

const STORE_TIMEOUT_MS = 30 * 60_000;
/** A smaller image is stored in less time than its container needs to start. */
const LARGE_IMAGE_BYTES = 50 * 1024 * 1024;

export class ImageSources {
  /** For the questions whose answers are not kept. */
  readonly engine: EngineImages;
  readonly #parts: RouteParts;
  readonly #request: DeployRequest;
  readonly #signal: AbortSignal;
  readonly #inRegistry = new Map<string, Promise<Distribution>>();
  readonly #inEngine = new Map<string, Promise<EngineImage | undefined>>();
  readonly #pulls = new Map<string, Promise<Pulled>>();
  readonly #stored = new Map<string, Promise<string | undefined>>();

  constructor(parts: RouteParts, request: DeployRequest, signal: AbortSignal) {
    this.engine = new EngineImages(parts.ownEngine, signal);
    this.#parts = parts;
    this.#request = request;
    this.#signal = signal;
  }

  /** The image's digest and platforms in its registry. Rejects if the registry does not tell. */
  ofRegistry(image: string): Promise<Distribution> {
    const ask = () => distribution(this.#parts.ownEngine, image, this.#logins(image), this.#signal);
    return once(this.#inRegistry, image, ask);
  }

  /**
   * The image in this node's engine, if it is there. A failure of the engine counts as a missing
   * image, so that a manager without a working engine can still update a stack.
   */
  inspect(image: string): Promise<EngineImage | undefined> {
    return once(this.#inEngine, image, () => this.engine.byName(image).catch(() => undefined));
  }

  /** Makes {@link inspect} answer `found` for the name `image`, which the engine itself lacks. */
  addAlias(image: string, found: EngineImage): void {
    this.#inEngine.set(image, Promise.resolve(found));
  }

  /** Pulls an image into this node's engine. @throws FleetError conflict at the registry's limit */
  pull(image: string, spec: ServiceSpec): Promise<Pulled> {
    const { platform = "" } = settingsOf(spec.TaskTemplate?.ContainerSpec);
    const request = { image, platform, logins: this.#logins(image) };
    return once(this.#pulls, image, () => pullForDeployment(this.#parts, request, this.#signal));
  }

  /** The result of an earlier {@link pull} of the image. Undefined if there was none. */
  pulled(image: string): Promise<Pulled> | undefined {
    return this.#pulls.get(image);
  }

  /**
   * Stores an image of the engine in the cluster, and returns the digest for a spec. If the image is
   * stored after the app's start, that is its id.
   */
  storeInCluster(
    { Id: id, Size = 0 }: EngineImage,
    target: { name: string; tag: string },
  ): Promise<string | undefined> {
    return once(this.#stored, `${target.name} ${id}`, async () => {
      const { publicImages } = this.#parts;
      if (publicImages && Size >= LARGE_IMAGE_BYTES && await this.#mayStoreLater(target.name)) {
        await publicImages.keepLater(id, target);
        return id;
      }
      const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(STORE_TIMEOUT_MS)]);
      return await publicImages?.keep(id, target, signal);
    });
  }

  /**
   * Other nodes need the copy at once. And a later version of an image shares most of its layers
   * with the stored one, so it is quick to store.
   */
  async #mayStoreLater(name: string): Promise<boolean> {
    const { value: isKnown } = await this.#parts.own.read((view) => hasRepository(view, name));
    return !isKnown && await this.isOnlyNode();
  }

  /**
   * Whether the engine's image `id` has the same content as the image `digest`, and all nodes can
   * still get the latter. The ids do not tell: in containerd's store, an id also covers the
   * attestations, which are new in each build.
   */
  async isRebuildOf(id: string, digest: string): Promise<boolean> {
    const rebuilt = await this.engine.platformDigests(id);
    if (!rebuilt?.length) return false;
    const available = await this.#platformDigestsForAllNodes(digest);
    if (!available) return false;
    return rebuilt.every((one) => one === digest || available.includes(one));
  }

  /** Undefined unless every node can get the image: from the cluster, or as the only node. */
  async #platformDigestsForAllNodes(digest: string): Promise<readonly string[] | undefined> {
    const { value: stored } = await this.#parts.own.read((view) => storedManifests(view, digest));
    if (stored) return stored;
    return await this.isOnlyNode() ? await this.engine.platformDigests(digest) : undefined;
  }

  /**
   * Whether fleet itself has moved the tag to this image while it updated a task. False if a
   * person's pull or build has moved it.
   */
  isMovedTag(tag: string, { Id }: EngineImage): boolean {
    return this.#parts.publicImages?.isMovedTag(tag, Id) ?? false;
  }

  async isOnlyNode(): Promise<boolean> {
    const { value: count } = await this.#parts.own.read((view) => view.count("node"));
    return count === 1;
  }

  /** The logins to try at the image's registry: the person's and the cluster's. */
  #logins(image: string): LookupLogins {
    const given = this.#request.Folder?.Logins?.[withoutDigest(image)];
    return lookupLogins(this.#parts.own, given, this.#signal);
  }
}

/** Returns the answer that `answers` has under `key`, and asks only if there is none. */
function once<T>(answers: Map<string, T>, key: string, ask: () => T): T {
  const answer = answers.get(key) ?? ask();
  answers.set(key, answer);
  return answer;
}
