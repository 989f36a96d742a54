/**
 * Asks this node's engine and the registries about the images of one deployment, and pulls them. A
 * plan can be made several times, so the answers are kept until the request ends.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { distribution } from "@/src/api/routes/services/image_digest.ts";
import { askWithLogins, lookupLogins } from "@/src/api/routes/services/lookup_logins.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { copyOf } from "@/src/model/images/cluster_image.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import type { Distribution } from "@/src/model/images/pinned_image.ts";
import { isPullLimit, pullLimitError } from "@/src/model/images/pull_limit.ts";
import { loginInHeader } from "@/src/model/images/registry_login.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { storedManifests } from "@/src/features/images/model/engine_copy.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";

const PULL_TIMEOUT_MS = 30 * 60_000;
const ASK_TIMEOUT_MS = 30_000;
/** Only this much of a pull's output is kept, because its error is in the last line. */
const TAIL_CHARS = 4_000;
const TOO_MANY_REQUESTS = 429;
const NO_REASON: PullFailure = { message: "the engine gives no reason" };

/** The fields of an engine's image inspection that a plan reads. */
export interface EngineImage {
  readonly Id: string;
  readonly Created?: string;
  readonly Metadata?: { readonly LastTagTime?: string };
  readonly RepoDigests?: readonly string[] | null;
  readonly Config?: {
    readonly Volumes?: Readonly<Record<string, unknown>> | null;
    readonly Healthcheck?: { readonly Test?: readonly string[] | null } | null;
  };
}

/** Why a pull has brought no image. */
export interface PullFailure {
  readonly message: string;
  /** The status of the engine's answer. Undefined unless the engine has given the reason. */
  readonly status?: number;
}

/** The result of a pull: either the image or the failure. */
interface Pulled {
  readonly found?: EngineImage;
  readonly failure?: PullFailure;
}

/** Asks once for each image, however often the plan is made. */
export class ImageSources {
  readonly #parts: RouteParts;
  readonly #request: DeployRequest;
  readonly #signal: AbortSignal;
  readonly #answers = new Map<string, Promise<unknown>>();

  constructor(parts: RouteParts, request: DeployRequest, signal: AbortSignal) {
    this.#parts = parts;
    this.#request = request;
    this.#signal = signal;
  }

  #once<T>(key: string, ask: () => Promise<T>): Promise<T> {
    if (!this.#answers.has(key)) this.#answers.set(key, ask());
    return this.#answers.get(key) as Promise<T>;
  }

  /** The logins to try at the image's registry: the person's (`given`) and the cluster's. */
  #logins(image: string) {
    const given = this.#request.Folder?.Logins?.[withoutDigest(image)];
    return lookupLogins(this.#parts.own, given, this.#signal);
  }

  /**
   * The image's digest and platforms in its registry. Rejects if the registry does not tell them.
   */
  ofRegistry(image: string): Promise<Distribution> {
    const { ownEngine } = this.#parts;
    return this.#once(
      image,
      () => distribution(ownEngine, image, this.#logins(image), this.#signal),
    );
  }

  /**
   * Reads a path of the engine's API. Returns undefined if the engine lacks the object.
   * @param usesNewestApi asks in the engine's newest API version, rather than the negotiated one
   * @throws FleetError unavailable
   */
  async get<T>(path: string, usesNewestApi = false): Promise<T | undefined> {
    const signal = this.#signalWithin(ASK_TIMEOUT_MS);
    const response = await this.#parts.ownEngine(path, {
      method: "GET",
      ...(!usesNewestApi && { negotiated: true }),
      signal,
    });
    const text = await response.text();
    if (response.status >= 500) throw new FleetError("unavailable", `the engine fails: ${text}`);
    return response.ok && text !== "" ? JSON.parse(text) as T : undefined;
  }

  /**
   * The image in this node's engine, if it is there. A failure of the engine counts as a missing
   * image, so that a manager without a working engine can still update a stack.
   */
  inspect(image: string): Promise<EngineImage | undefined> {
    return this.#once(
      `engine ${image}`,
      () => this.#find(image).catch(() => undefined),
    );
  }

  /** Looks for the image under its own name, and then under the name of the cluster's copy. */
  async #find(image: string): Promise<EngineImage | undefined> {
    const copy = copyOf(image);
    return await this.get<EngineImage>(`/images/${image}/json`) ??
      (copy ? await this.get<EngineImage>(`/images/${copy}/json`) : undefined);
  }

  /** Makes {@link inspect} answer `found` for the name `image`, which the engine itself lacks. */
  addAlias(image: string, found: EngineImage): void {
    this.#answers.set(`engine ${image}`, Promise.resolve(found));
  }

  /**
   * Whether the engine's image `id` has the same content as the image `digest`, and all nodes can
   * still get the latter. The ids do not tell: in containerd's store, an id also covers the
   * attestations, which are new in each build.
   */
  async isRebuildOf(id: string, digest: string): Promise<boolean> {
    const manifests = await this.#manifestsOf(id);
    if (!manifests?.length) return false;
    const { value: stored } = await this.#parts.own.read((view) => storedManifests(view, digest));
    // Without the cluster's copy, the engine's own old image is enough only for a single node.
    const earlier = stored ??
      (await this.isOnlyNode() ? await this.#manifestsOf(digest) : undefined);
    if (earlier === undefined) return false;
    return manifests.every((manifest) => manifest === digest || earlier.includes(manifest));
  }

  /**
   * The image's digest for each platform. Undefined if the engine lacks the image or fails. Empty
   * with the classic store and with engines before version 28, which do not tell.
   */
  async #manifestsOf(id: string): Promise<string[] | undefined> {
    const found = await this.get<{ Manifests?: { ID: string; Kind: string }[] | null }>(
      `/images/${id}/json?manifests=1`,
      true,
    ).catch(() => undefined);
    if (!found) return undefined;
    return (found.Manifests ?? []).filter(({ Kind }) => Kind === "image").map(({ ID }) => ID);
  }

  /**
   * Whether fleet itself has moved the tag to this image while it updated a task. False if a
   * person's pull or build has moved it.
   */
  isMovedTag(tag: string, { Id }: EngineImage): boolean {
    return this.#parts.publicImages?.isMovedTag(tag, Id) ?? false;
  }

  async isOnlyNode(): Promise<boolean> {
    return (await this.#parts.own.read((view) => view.count("node"))).value === 1;
  }

  /** Stores an image of the engine in the cluster, and returns its digest there. */
  async storeInCluster(
    id: string,
    target: { name: string; tag: string },
  ): Promise<string | undefined> {
    const signal = this.#signalWithin(PULL_TIMEOUT_MS);
    return await this.#once(
      `keep ${target.name} ${id}`,
      async () => await this.#parts.publicImages?.keep(id, target, signal),
    );
  }

  /** Gives an image of the engine another name. @throws FleetError unavailable */
  async tag(id: string, name: string): Promise<void> {
    const colon = name.lastIndexOf(":");
    const query = new URLSearchParams({ repo: name.slice(0, colon), tag: name.slice(colon + 1) });
    const signal = this.#signalWithin(ASK_TIMEOUT_MS);
    const path = `/images/${id}/tag?${query}`;
    const response = await this.#parts.ownEngine(path, {
      method: "POST",
      negotiated: true,
      signal,
    });
    const text = await response.text();
    if (response.ok) return;
    throw new FleetError("unavailable", `the engine cannot name the image ${name}: ${text.trim()}`);
  }

  /** The result of an earlier {@link pull} of the image. Undefined if there was none. */
  pulled(image: string): Promise<Pulled> | undefined {
    return this.#answers.get(`pull ${image}`) as Promise<Pulled> | undefined;
  }

  /**
   * Pulls an image into this node's engine. It prefers the cluster's copy of the image, which all
   * other nodes then get too, and otherwise asks the image's registry.
   * @throws FleetError conflict at the registry's limit
   */
  pull(image: string, spec: ServiceSpec): Promise<Pulled> {
    const { platform = "" } = settingsOf(spec.TaskTemplate?.ContainerSpec);
    return this.#once(`pull ${image}`, async () => {
      const pulled = await this.#tryPull(image, platform);
      const { failure } = pulled;
      if (failure && (failure.status === TOO_MANY_REQUESTS || isPullLimit(failure.message))) {
        throw pullLimitError(withoutDigest(image));
      }
      return pulled;
    });
  }

  /** A pull has worked if the engine has the image afterwards, whatever its output says. */
  async #tryPull(image: string, platform: string): Promise<Pulled> {
    const signal = this.#signalWithin(PULL_TIMEOUT_MS);
    const requestPull = (source: string, headers: Record<string, string>): Promise<Response> => {
      const query = new URLSearchParams({ fromImage: taggedImage(source), platform });
      const options = { method: "POST", negotiated: true, headers, signal } as const;
      return this.#parts.ownEngine(`/images/create?${query}`, options);
    };
    // The cluster keeps only the variants for its nodes' own architectures.
    const copy = platform ? undefined : copyOf(image);
    const logins = this.#logins(image);
    // The person's header is passed on only if it really contains a login.
    const auth = loginInHeader(logins.given) && logins.given;
    try {
      // `share` makes the cluster fetch the image, and says whether this node can pull it there.
      const clusterHasCopy = copy &&
        await this.#parts.publicImages?.share(image, auth, signal).catch(() => false);
      if (clusterHasCopy) {
        // This only waits for the pull's end. After a failure, the registry is tried below.
        await failureOf(await requestPull(copy, {}));
        const found = await this.#find(image);
        if (found) return { found };
      }
      const response = await askWithLogins(image, logins, (headers) => requestPull(image, headers));
      const failure = await failureOf(response);
      const found = await this.#find(image);
      return found ? { found } : { failure };
    } catch (error) {
      this.#signal.throwIfAborted();
      return { failure: { message: messageOf(error) } };
    }
  }

  /** A signal that ends with the request, or after this time. */
  #signalWithin(timeoutMs: number): AbortSignal {
    return AbortSignal.any([this.#signal, AbortSignal.timeout(timeoutMs)]);
  }
}

/** Waits for the end of a pull, and returns the error in its last line, or else `NO_REASON`. */
async function failureOf({ body, status }: Response): Promise<PullFailure> {
  let tail = "";
  for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    tail = (tail + text).slice(-TAIL_CHARS);
  }
  try {
    const { error, errorDetail, message } = JSON.parse(tail.trim().split("\n").at(-1)!);
    const reason = errorDetail?.message ?? error ?? message;
    return reason ? { message: String(reason).replaceAll("\n", "; "), status } : NO_REASON;
  } catch {
    return NO_REASON;
  }
}

/**
 * The digest that the engine's image `found` has in the repository of `image`, or else as the
 * cluster's copy. Undefined if it has neither, as after a build with the classic store. In
 * containerd's store, every image has a digest.
 */
export function digestOf(image: string, found: EngineImage | undefined): string | undefined {
  // The engine writes repositories without a tag, and those of Docker Hub in their short form.
  const repository = image.replace(/:[^/:]+$/, "").replace(/^(docker\.io\/)?(library\/)?/, "");
  const references = found?.RepoDigests ?? [];
  const isClusterCopy = (reference: string): boolean =>
    reference === copyOf(`${image}@${digestIn(reference)}`);
  const fromRegistry = references.find((reference) => reference.startsWith(`${repository}@`));
  return digestIn(fromRegistry ?? references.find(isClusterCopy) ?? "");
}
