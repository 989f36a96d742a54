import { abortable } from "../../base/abortable.ts";
import { usualArchitecture } from "../../model/nodes/architecture.ts";
import { messageOf, withCause } from "../../base/errors.ts";
import { Semaphore } from "../../base/semaphore.ts";
import { isPinnedById } from "../../model/images/pinned_by_id.ts";
import { taggedImage } from "../../model/images/tagged_image.ts";
import { runsHere } from "./emulation.ts";
import { type EngineApi, engineCall, engineFind } from "./engine.ts";
import { isDiskFull } from "./engine_error.ts";
import { clusterImage, clusterReference, copyOf } from "../../model/images/cluster_image.ts";
import { composeImages } from "../../model/containers/container_name.ts";
import type { Task } from "../../model/tasks/task.ts";
import { settingsOf } from "../../model/containers/container_settings.ts";
import { StartError } from "../../core/task/controller.ts";
import { sampling } from "../host/progress.ts";
import { digestIn, withoutDigest } from "../../model/images/image_digest.ts";
import { type ImageSources, NO_SOURCES } from "./cluster_images.ts";
import {
  EnginePulls,
  type Pull,
  PullError,
  type PullSettings,
  type Report,
  splitTag,
} from "./engine_pulls.ts";

/**
 * After a pull, the image is not pulled again for this long, because a service's replicas tend to
 * arrive together.
 */
const FRESH_MS = 10_000;
const MAX_REMEMBERED = 200;

/** The fields of an image's description that fleet reads. */
interface ImageJson {
  readonly Id?: string;
  readonly Architecture?: string;
  readonly RepoTags?: readonly string[] | null;
}

interface Attempt {
  readonly reports: Set<Report>;
  /** Resolves to the image's local name in the engine. */
  readonly done: Promise<string>;
  readonly abort: AbortController;
  waiters: number;
  finishedAt: number;
}

/**
 * Pulls images to the node. Concurrent requests for the same image with the same credentials share
 * one pull.
 */
export class Images {
  readonly #engine: EngineApi;
  readonly #now: () => number;
  readonly #machine: () => string;
  readonly #sources: ImageSources;
  readonly #pulls: EnginePulls;
  readonly #tagging = new Semaphore(1);
  readonly #attempts = new Map<string, Attempt>();

  /**
   * `now` is a monotonic clock in milliseconds; `machine` returns the architecture of the engine's
   * machine, or an empty string until it is known.
   */
  constructor(
    engine: EngineApi,
    now: () => number = () => performance.now(),
    machine: () => string = () => "",
    sources = NO_SOURCES,
  ) {
    this.#engine = engine;
    this.#now = now;
    this.#machine = machine;
    this.#sources = sources;
    this.#pulls = new EnginePulls(engine, now, sources);
  }

  /**
   * Makes sure that the image is on this node, and returns the image's local name in the engine.
   * Follows the same rules as Docker's agent: an image named by its digest is pulled only when it
   * is missing, and a failed pull is tolerated when the image is present.
   * @throws PullError when the image is missing and cannot be pulled
   * @throws FleetError unavailable when the engine does not answer
   * @throws Error when this machine cannot run the image
   */
  async ensure(
    image: string,
    registryAuth: string | undefined,
    signal: AbortSignal,
    report: Report = () => {},
    settings: PullSettings = {},
  ): Promise<string> {
    signal.throwIfAborted();
    const attempt = this.#attempt(image, registryAuth, settings);
    attempt.waiters++;
    attempt.reports.add(report);
    let seen = this.#pulls.advances;
    const hasWorked = () => Promise.resolve(seen !== (seen = this.#pulls.advances));
    try {
      return await sampling(hasWorked, abortable(attempt.done, signal));
    } finally {
      attempt.reports.delete(report);
      // Cancel the pull if no task is waiting for it any more, as when the service was removed.
      if (--attempt.waiters === 0 && attempt.finishedAt === Infinity) attempt.abort.abort();
    }
  }

  #attempt(image: string, registryAuth: string | undefined, settings: PullSettings): Attempt {
    const key = [image, registryAuth, settings.platform, settings.pull_policy].join(" ");
    const known = this.#attempts.get(key);
    if (known && !known.abort.signal.aborted && this.#now() - known.finishedAt < FRESH_MS) {
      return known;
    }
    if (this.#attempts.size >= MAX_REMEMBERED) this.#attempts.clear();
    const abort = new AbortController();
    const reports = new Set<Report>();
    const report = (sentence: string) => {
      for (const tell of reports) tell(sentence);
    };
    const attempt: Attempt = {
      reports,
      done: this.#bring(image, registryAuth, { ...settings, signal: abort.signal, report }),
      abort,
      waiters: 0,
      finishedAt: Infinity,
    };
    attempt.done.then(
      (name) => {
        // A pushed image is not remembered, because the next push can follow at once.
        // Nor is a digest, which containerd's store forgets when a build moves its tag.
        attempt.finishedAt = name !== image || image.includes("@") ? -Infinity : this.#now();
      },
      // Do not cache a failure: it affects only the tasks already waiting, and the next task
      // retries.
      (error: unknown) => {
        if (isDiskFull(error)) this.#sources.noSpace?.();
        attempt.finishedAt = -Infinity;
        if (this.#attempts.get(key) === attempt) this.#attempts.delete(key);
      },
    );
    this.#attempts.set(key, attempt);
    return attempt;
  }

  async #bring(
    image: string,
    registryAuth: string | undefined,
    pull: Pull,
  ): Promise<string> {
    const { signal, platform, pull_policy: policy = "always" } = pull;
    const fits = (architecture?: string): boolean =>
      !platform || usualArchitecture(architecture) === usualArchitecture(platform.split("/")[1]);
    const here = image.includes("@") || policy !== "always"
      ? await this.#find(image, signal) ?? await this.#nameAgain(image, signal)
      : undefined;
    if (here && fits(here.Architecture)) return await this.#checked(image, here);
    const byId = await this.#findById(image, signal);
    if (byId?.Id && fits(byId.Architecture)) return await this.#checked(byId.Id, byId);
    // The cluster keeps only the variants for its nodes' own architectures.
    const shared = fits(this.#machine())
      ? await this.#fromCluster(image, registryAuth, pull)
      : undefined;
    if (typeof shared === "string") return shared;
    if (policy === "never" && !clusterImage(image)) {
      const standIn = await this.#standIn(image, pull);
      if (standIn !== undefined) return standIn;
      throw new PullError("never", image, "pull_policy is never; run fleet image push where it is");
    }
    try {
      await this.#pulls.pullWithLogin(image, registryAuth, pull);
    } catch (error) {
      if (!(error instanceof PullError)) throw error;
      const own = await this.#find(image, signal);
      if (shared) error.message += withCause("; the cluster's copy failed too", shared.failure);
      if (own) return await this.#checked(image, own);
      const standIn = await this.#standIn(image, pull);
      if (standIn === undefined) throw error;
      return standIn;
    }
    // Check the platform: the engine pulls a single-platform image even if this machine cannot run
    // it.
    const pulled = await this.#find(image, signal);
    return pulled ? await this.#checked(image, pulled) : image;
  }

  /**
   * In containerd's store, an image whose tag has moved is found only by its id, which is its
   * digest. A tag of its own makes `name@digest` work again, and keeps `docker image prune` off it.
   */
  async #nameAgain(image: string, signal: AbortSignal): Promise<ImageJson | undefined> {
    const { name, tag: digest } = splitTag(image);
    const found = image.includes("@") ? await this.#find(digest, signal) : undefined;
    if (found?.Id !== digest || found.RepoTags?.length) return undefined;
    const tag = `fleet-${digest.slice(-12)}`;
    const query = `repo=${encodeURIComponent(name)}&tag=${tag}`;
    await engineCall(this.#engine, "POST", `/images/${digest}/tag?${query}`, { signal });
    this.#sources.pulled?.(`${name}:${tag}`);
    return await this.#find(image, signal);
  }

  async #findById(image: string, signal: AbortSignal): Promise<ImageJson | undefined> {
    const id = digestIn(image);
    const found = id === undefined ? undefined : await this.#find(id, signal);
    return found && isPinnedById(image, found) ? found : undefined;
  }

  /** Pulls the image that was pushed to the cluster under this name, or else its rescued copy. */
  async #standIn(image: string, pull: Pull): Promise<string | undefined> {
    if (clusterImage(image)) return undefined;
    const isPushed = !image.includes("@") &&
      await this.#sources.share(image, undefined, pull.signal).catch(() => false);
    const name = isPushed
      ? clusterReference(image)
      : await this.#sources.rescued?.(image, pull.signal).catch(() => undefined);
    return name === undefined ? undefined : await this.#bring(name, undefined, pull);
  }

  /**
   * Pulls an image that has a digest and comes from an external registry, using the cluster as a
   * cache. The cluster fetches each image from the registry only once. Returns the image's local
   * name. After any other result, the engine must pull from the registry directly.
   */
  async #fromCluster(
    image: string,
    auth: string | undefined,
    { signal, report }: Pull,
  ): Promise<string | { readonly failure: string } | undefined> {
    const copy = copyOf(image);
    if (!copy) return undefined;
    let found = await this.#find(copy, signal);
    if (!found) {
      try {
        if (!await this.#sources.share(image, auth, signal)) return undefined;
        await this.#pulls.pull(copy, undefined, { signal, report });
        found = await this.#find(copy, signal);
      } catch (error) {
        signal.throwIfAborted();
        if (isDiskFull(error)) this.#sources.noSpace?.();
        this.#sources.copyFailed?.(image, messageOf(error));
        return { failure: messageOf(error) };
      }
    }
    return found && await this.#checked(copy, found);
  }

  /** Compose's pull moves the file's tag, but a pull by digest does not. `found` is from `ensure`. */
  async maybeMoveTag(task: Task, found: string, signal: AbortSignal): Promise<void> {
    const spec = task.Spec.ContainerSpec;
    const tag = withoutDigest(spec?.Image ?? "");
    const digest = digestIn(spec?.Image ?? "");
    if (!digest || clusterImage(tag) || settingsOf(spec).pull_policy === "never") return;
    if (!composeImages(task).map(taggedImage).includes(tag)) return;
    const project = task.ServiceAnnotations?.Labels?.["com.docker.stack.namespace"];
    const auth = spec?.PullOptions?.RegistryAuth;
    await this.#sources.maybeMoveTag?.({ tag, digest, found, project, auth }, signal);
  }

  /**
   * Returns the image name to use when creating a container. `found` is the image's local name, as
   * returned by `ensure`.
   *
   * The first of `written` that names this very image wins. A missing tag is created.
   *
   * Otherwise, if `found` differs from `image`, the result is the `name:tag` part of `image`, and
   * the tag is created if it is missing. If that tag already belongs to a different image, the
   * result is `found`.
   *
   * Call this just before creating the container, because tags can move at any time.
   */
  async familiarName(
    image: string,
    found: string,
    signal: AbortSignal,
    written: readonly string[] = [],
  ): Promise<string> {
    const isWritten = !clusterImage(image) &&
      written.some((name) => image.startsWith(`${taggedImage(name)}@`));
    const usual = found !== image || isWritten
      ? await this.#usualName(image, found, signal)
      : found;
    for (const name of written) if (await this.areSame(name, usual, signal)) return name;
    return usual;
  }

  /** Whether two names lead to one image now. */
  async areSame(
    one: string,
    other: string,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<boolean> {
    if (one === other) return true;
    const first = await this.#find(one, signal);
    return first !== undefined && first.Id === (await this.#find(other, signal))?.Id;
  }

  async #usualName(image: string, found: string, signal: AbortSignal): Promise<string> {
    // A pushed image gets no local tag, which would hide the next push and the public image.
    if (!image.includes("@")) return found;
    const usual = withoutDigest(image);
    return await this.#tagging.run(async () => {
      const wanted = await this.#find(found, signal);
      const tagged = await this.#find(usual, signal);
      if (!wanted || (tagged && tagged.Id !== wanted.Id)) return found;
      if (!tagged) {
        const { name, tag } = splitTag(usual);
        const query = `repo=${encodeURIComponent(name)}&tag=${encodeURIComponent(tag)}`;
        await engineCall(this.#engine, "POST", `/images/${wanted.Id}/tag?${query}`, { signal });
        this.#sources.pulled?.(taggedImage(usual));
      }
      return usual;
    });
  }

  /** Returns the image's name. @throws Error when this machine cannot run the image */
  async #checked(image: string, { Architecture }: ImageJson): Promise<string> {
    const machine = this.#machine();
    if (await runsHere(machine, Architecture)) return image;
    throw new StartError(
      `image ${image} has no variant for ${usualArchitecture(machine)}, only for ${Architecture}`,
      { Variant: true },
    );
  }

  #find(image: string, signal: AbortSignal): Promise<ImageJson | undefined> {
    return engineFind(this.#engine, `/images/${image}/json`, signal);
  }
}
