import type { Backend } from "../backend.ts";

/**
 * How long a registry's answer is cached. Lookups are kept rare because some registries count each
 * lookup as an image pull.
 */
const KEPT_MS = 60 * 60_000;
const MAX_KEPT = 500;
const MAX_SEEN = 50;
/**
 * After a registry fails to answer for an image, `NewerImages.all` skips that image for this long.
 */
const SILENT_MS = 10 * 60_000;
/**
 * Limits for one call of `NewerImages.all`: it looks up at most `MAX_ASKED` images, and runs at
 * most `AT_ONCE` lookups concurrently.
 */
const MAX_ASKED = 100;
const AT_ONCE = 4;
const TIMEOUT_MS = 15_000;
/** Matches `name:tag@digest`: an image pinned to the digest that its tag had at deployment. */
const PINNED = /^(.+:[^:@/]+)@(sha256:[0-9a-f]{64})$/;

interface Known {
  /** The newest digest; "" if the registry did not answer. */
  readonly digest: string;
  readonly atMs: number;
  /**
   * The digests of this image that services were using when the registry was queried. If a
   * service's digest is neither in this list nor equal to `digest`, the service's image may be
   * newer than the cached answer. The registry is then queried again.
   */
  readonly seen: readonly string[];
}

/** Finds out whether registries have newer images for services. */
export class NewerImages {
  readonly #backend: Backend;
  readonly #now: () => number;
  /** The registries' answers by image. */
  readonly #known = new Map<string, Known>();

  constructor(backend: Backend, now: () => number) {
    this.#backend = backend;
    this.#now = now;
  }

  /**
   * Checks whether the tag of a service's image now points to a different digest in the registry.
   * If so, returns the image's name and tag. Returns an empty object if the digest is unchanged or
   * the registry does not answer.
   */
  async of(
    serviceId: string,
    api: (request: Request) => Promise<Response>,
    signal: AbortSignal,
  ): Promise<{ readonly image?: string }> {
    const { value: used = "" } = await this.#backend.read((view) =>
      view.get("service", serviceId)?.Spec.TaskTemplate?.ContainerSpec?.Image
    );
    const [, image, digest = ""] = PINNED.exec(used) ?? [];
    if (image === undefined) return {};
    const newest = this.#kept(image, digest) ?? await this.#ask(image, [digest], api, signal);
    // Return the image's name, not just `true`, so that the caller knows which image was checked:
    // the service may have been updated during the registry lookup.
    return newest === undefined || newest === digest ? {} : { image };
  }

  /**
   * The ids of services for which a registry has a newer image. Services whose registry does not
   * answer are left out.
   */
  async all(
    api: (request: Request) => Promise<Response>,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const { value: services } = await this.#backend.read((view) =>
      [...view.all("service")].flatMap(({ ID: id, Spec }) => {
        const used = Spec.TaskTemplate?.ContainerSpec?.Image ?? "";
        const [, image, digest = ""] = PINNED.exec(used) ?? [];
        return image === undefined ? [] : [{ id, image, digest }];
      })
    );
    const images = [...Map.groupBy(services, ({ image }) => image)]
      .filter(([image, users]) =>
        !this.#isSilent(image) &&
        users.some(({ digest }) => this.#kept(image, digest) === undefined)
      )
      .slice(0, MAX_ASKED).values();
    const ask = async () => {
      for (const [image, users] of images) {
        if (signal.aborted) return;
        await this.#ask(image, users.map(({ digest }) => digest), api, signal);
      }
    };
    await Promise.all(Array.from({ length: AT_ONCE }, ask));
    return services.filter(({ image, digest }) => (this.#kept(image, digest) ?? digest) !== digest)
      .map(({ id }) => id);
  }

  /**
   * Returns the newest digest of `image` from the cache, or undefined if the entry has expired.
   * `digest` is the digest that a service uses now. If the entry has never seen `digest`, the
   * service's image may be newer than the cached answer, so the result is undefined too.
   */
  #kept(image: string, digest: string): string | undefined {
    const known = this.#known.get(image);
    if (!known || this.#now() - known.atMs >= KEPT_MS) return undefined;
    if (known.digest !== digest && !known.seen.includes(digest)) return undefined;
    return known.digest || undefined;
  }

  #isSilent(image: string): boolean {
    const known = this.#known.get(image);
    return known?.digest === "" && this.#now() - known.atMs < SILENT_MS;
  }

  async #ask(
    image: string,
    used: readonly string[],
    api: (request: Request) => Promise<Response>,
    caller: AbortSignal,
  ): Promise<string | undefined> {
    const signal = AbortSignal.any([caller, AbortSignal.timeout(TIMEOUT_MS)]);
    const url = `http://fleet/distribution/${image}/json`;
    const digest = await api(new Request(url, { signal })).then(async (response) => {
      if (!response.ok) return undefined;
      return (await response.json() as { Descriptor?: { digest?: string } }).Descriptor?.digest;
    }).catch(() => undefined);
    if (caller.aborted) return digest;
    const seen = [...new Set([...this.#known.get(image)?.seen ?? [], ...used])].slice(-MAX_SEEN);
    this.#known.delete(image);
    this.#known.set(image, { digest: digest ?? "", atMs: this.#now(), seen });
    for (const [oldest] of this.#known) {
      if (this.#known.size <= MAX_KEPT) break;
      this.#known.delete(oldest);
    }
    return digest;
  }
}
