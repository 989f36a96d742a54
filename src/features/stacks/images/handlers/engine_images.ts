/** Reads and tags the images of this node's engine. */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError } from "@/src/base/errors.ts";
import { copyOf } from "@/src/model/images/cluster_image.ts";
import { digestIn } from "@/src/model/images/image_digest.ts";
import { isPinnedById } from "@/src/model/images/pinned_by_id.ts";

const ASK_TIMEOUT_MS = 30_000;

/** The fields of an engine's image inspection that a plan reads. */
export interface EngineImage {
  readonly Id: string;
  readonly Size?: number;
  readonly Created?: string;
  readonly RepoTags?: readonly string[] | null;
  readonly Metadata?: { readonly LastTagTime?: string };
  readonly RepoDigests?: readonly string[] | null;
  readonly Config?: {
    readonly Volumes?: Readonly<Record<string, unknown>> | null;
    readonly Healthcheck?: { readonly Test?: readonly string[] | null } | null;
  };
}

/** An entry of an image's `Manifests`. Attestations have another `Kind` than `image`. */
interface Manifest {
  readonly ID: string;
  readonly Kind: string;
}

/** The engine's images, for the duration of one request. Each call asks the engine. */
export class EngineImages {
  readonly #engine: RouteParts["ownEngine"];
  readonly #signal: AbortSignal;

  constructor(engine: RouteParts["ownEngine"], signal: AbortSignal) {
    this.#engine = engine;
    this.#signal = signal;
  }

  /**
   * Looks for the image under its own name, under the name of the cluster's copy, and by its id.
   * @throws FleetError unavailable
   */
  async byName(image: string): Promise<EngineImage | undefined> {
    const found = await this.#get<EngineImage>(`/images/${image}/json`);
    if (found) return found;
    const copy = copyOf(image);
    if (!copy) return undefined;
    const copied = await this.#get<EngineImage>(`/images/${copy}/json`);
    if (copied) return copied;
    const byId = await this.#get<EngineImage>(`/images/${digestIn(image)}/json`);
    return byId && isPinnedById(image, byId) ? byId : undefined;
  }

  /** @throws FleetError unavailable */
  byId(id: string): Promise<EngineImage | undefined> {
    return this.#get(`/images/${encodeURIComponent(id)}/json`);
  }

  /** The image id of a container of the service. Undefined if it has none, or the engine fails. */
  async idInContainer(serviceId: string, includesStopped: boolean): Promise<string | undefined> {
    const filters = JSON.stringify({ label: [`com.docker.swarm.service.id=${serviceId}`] });
    const path = `/containers/json?all=${includesStopped}&filters=${encodeURIComponent(filters)}`;
    const containers = await this.#get<{ ImageID: string }[]>(path).catch(() => undefined);
    return containers?.[0]?.ImageID;
  }

  /**
   * The image's digest for each platform. Undefined if the engine lacks the image or fails. Empty
   * with the classic store and with engines before version 28, which do not tell.
   */
  async platformDigests(id: string): Promise<string[] | undefined> {
    const path = `/images/${id}/json?manifests=1`;
    const found = await this.#get<{ Manifests?: Manifest[] | null }>(path, "newest")
      .catch(() => undefined);
    if (!found) return undefined;
    return (found.Manifests ?? []).filter(({ Kind }) => Kind === "image").map(({ ID }) => ID);
  }

  /** Gives an image another name. @throws FleetError unavailable */
  async tag(id: string, name: string): Promise<void> {
    const colon = name.lastIndexOf(":");
    const query = new URLSearchParams({ repo: name.slice(0, colon), tag: name.slice(colon + 1) });
    const response = await this.#engine(`/images/${id}/tag?${query}`, {
      method: "POST",
      negotiated: true,
      signal: this.#timeLimit(),
    });
    const text = await response.text();
    if (response.ok) return;
    throw new FleetError("unavailable", `the engine cannot name the image ${name}: ${text.trim()}`);
  }

  /** Undefined if the engine lacks the object. @throws FleetError unavailable */
  async #get<T>(
    path: string,
    apiVersion: "negotiated" | "newest" = "negotiated",
  ): Promise<T | undefined> {
    const response = await this.#engine(path, {
      method: "GET",
      ...(apiVersion === "negotiated" && { negotiated: true }),
      signal: this.#timeLimit(),
    });
    const text = await response.text();
    if (response.status >= 500) throw new FleetError("unavailable", `the engine fails: ${text}`);
    return response.ok && text !== "" ? JSON.parse(text) as T : undefined;
  }

  #timeLimit(): AbortSignal {
    return AbortSignal.any([this.#signal, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
  }
}

/** False if a date is unknown. */
export function isCreatedAfter(image: EngineImage, other: EngineImage): boolean {
  return Date.parse(image.Created ?? "") > Date.parse(other.Created ?? "");
}

/** False if a time is unknown: the classic store has none for an image that it has only pulled. */
export function isTaggedAfter(image: EngineImage, other: EngineImage): boolean {
  return isTaggedSince(image, other.Metadata?.LastTagTime);
}

/** Whether the image got its tag after `time`. The engine gives an unknown time as the year 1. */
export function isTaggedSince(image: EngineImage, time: string | undefined): boolean {
  const sinceMs = Date.parse(time ?? "");
  return sinceMs > 0 && Date.parse(image.Metadata?.LastTagTime ?? "") > sinceMs;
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
