import type { Backend } from "../backend.ts";

/** How long a registry's answer is cached: some registries count these requests as pulls. */
const KEPT_MS = 60 * 60_000;
const MAX_KEPT = 500;
const MAX_SEEN = 50;
/** If a registry does not answer, the check of all services skips the image for this long. */
const SILENT_MS = 10 * 60_000;
/** Limits when checking all services: the total number of images, and concurrent lookups. */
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
   * The digests that services were using when the registry was queried. A service with any other
   * digest may be running an image newer than `digest`, so it triggers a new query.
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
   * Returns the name of the service's image if its registry now has another image under this name.
   * Returns an empty object otherwise, or if the registry does not answer.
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
    // Return the name of the image that was checked, because the service may have been updated
    // during the registry lookup.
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
   * The cached newest digest of an image. Undefined if the cache entry has expired, or if `digest`
   * was neither the newest nor in use when the registry was queried.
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
