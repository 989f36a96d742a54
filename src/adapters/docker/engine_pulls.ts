/** One pull of the engine, with the login that its registry needs, and the error if it fails. */
import { messageOf, withCause } from "../../base/errors.ts";
import { type PullProblem, pullProblem } from "../../model/images/pull_problem.ts";
import { registryOf } from "../../model/images/registry_login.ts";
import { type EngineApi, engineFind, jsonLines } from "./engine.ts";
import { EngineError, engineFault } from "./engine_error.ts";
import { clusterImage } from "../../model/images/cluster_image.ts";
import type { ContainerSettings } from "../../model/containers/container_settings.ts";
import { StartError } from "../../core/task/controller.ts";
import { PullProgress, REPORT_MS } from "./pull_progress.ts";
import { withoutDigest } from "../../model/images/image_digest.ts";
import type { ImageSources } from "./cluster_images.ts";

/** The pull of an image failed, and this node has no copy of the image. */
export class PullError extends StartError {
  override readonly name = "PullError";
  /** `login` describes the credentials that the pull used; undefined for an anonymous pull. */
  constructor(readonly problem: PullProblem, image: string, sentence: string, login?: string) {
    const meaning = meaningOf(problem, registryOf(image), login);
    // Begin with the same words as Docker's own message, because scripts search for them.
    super(`No such image: ${image}; ${withCause(meaning, sentence)}`, {
      ...engineFault(sentence),
      Pull: true,
      ...(problem === "platform" ? { Variant: true } : {}),
      ...(problem === "never" ? { NodeOnly: true } : {}),
    });
  }
}

function meaningOf(problem: PullProblem, registry: string, login: string | undefined): string {
  switch (problem) {
    case "unauthorized":
      return `the registry refuses ${
        login ?? `to serve it without a login (fleet registry login ${registry})`
      }`;
    case "not-found":
      return `the registry does not have it${login ? ` (asked with ${login})` : ""}`;
    case "unreachable":
      return "the registry cannot be reached";
    case "platform":
      return "it has no variant for this machine";
    case "never":
    case "other":
      return "cannot pull it";
  }
}

interface PullLine {
  readonly id?: string;
  readonly status?: string;
  readonly progressDetail?: { readonly current?: number; readonly total?: number };
  readonly error?: string;
  readonly errorDetail?: { readonly message?: string };
}

export type Report = (sentence: string) => void;

export type PullSettings = Pick<ContainerSettings, "platform" | "pull_policy">;

export interface Pull extends PullSettings {
  readonly signal: AbortSignal;
  readonly report: Report;
}

export class EnginePulls {
  readonly #engine: EngineApi;
  readonly #now: () => number;
  readonly #sources: ImageSources;
  #advances = 0;

  /** @param now a monotonic clock in milliseconds */
  constructor(engine: EngineApi, now: () => number, sources: ImageSources) {
    this.#engine = engine;
    this.#now = now;
    this.#sources = sources;
  }

  /** Rises while any pull advances, because the engine makes pulls wait for each other. */
  get advances(): number {
    return this.#advances;
  }

  /**
   * Pulls the image with the registry login that came with the service. Falls back to the cluster's
   * login if the service has no login, or if the registry rejects the service's login.
   * @throws PullError
   */
  async pullWithLogin(image: string, given: string | undefined, pull: Pull): Promise<void> {
    const { signal } = pull;
    const fails = (error: unknown, login: string | undefined) =>
      error instanceof EngineError
        ? new PullError(pullProblem(error), image, error.message, login)
        : error;
    let refused: unknown;
    if (given) {
      try {
        return await this.pull(image, given, pull);
      } catch (error) {
        refused = fails(error, "the login that came with the service");
        if (!(refused instanceof PullError && refused.problem === "unauthorized")) throw refused;
      }
    }
    const own = await this.#sources.login(image, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      return refused ? undefined : { auth: undefined, name: `(${messageOf(error)})` };
    });
    if (refused && !own) throw refused;
    try {
      await this.pull(image, own?.auth, pull);
    } catch (error) {
      throw fails(error, own && `the cluster's login ${own.name}`);
    }
  }

  async pull(image: string, registryAuth: string | undefined, pull: Pull): Promise<void> {
    const { signal, report, platform } = pull;
    const { name, tag } = splitTag(image);
    const query = `fromImage=${encodeURIComponent(name)}&tag=${encodeURIComponent(tag)}` +
      (platform ? `&platform=${platform}` : "");
    const headers = registryAuth ? { "x-registry-auth": registryAuth } : {};
    const reference = name + (tag.includes(":") ? "@" : ":") + tag;
    // An image that was here before fleet's first pull is a person's. A digest is pulled only if it
    // is missing.
    const isOwn = this.#sources.owns !== undefined && (image.includes("@") ||
      this.#sources.owns(reference) || !await this.#find(reference, signal));
    const response = await this.#engine.request("POST", `/images/create?${query}`, {
      headers,
      signal,
    });
    const source = clusterImage(image) ? "the cluster" : registryOf(image);
    const progress = new PullProgress(source, this.#now, report);
    let fetched = 0;
    const askCluster = async () => {
      const now = await this.#sources.fetched?.(
        AbortSignal.any([signal, AbortSignal.timeout(REPORT_MS)]),
      );
      if (!now || now === fetched) return;
      fetched = now;
      this.#advances++;
      progress.advance();
    };
    const timer = clusterImage(image) && setInterval(() => askCluster().catch(() => {}), REPORT_MS);
    try {
      for await (const line of jsonLines(response, this.#engine.socket)) {
        // Newer engines may omit `error`, and give the reason only in `errorDetail`.
        const { error, errorDetail } = line as PullLine;
        if (progress.take(line as PullLine)) this.#advances++;
        const failure = errorDetail?.message || error;
        if (failure) throw new EngineError(500, failure);
      }
    } finally {
      clearInterval(timer);
    }
    if (!isOwn) return;
    this.#sources.pulled?.(reference);
    const id = image.includes("@") ? undefined : (await this.#find(reference, signal))?.Id;
    if (id) this.#sources.pulled?.(id);
  }

  #find(image: string, signal: AbortSignal): Promise<{ readonly Id?: string } | undefined> {
    return engineFind(this.#engine, `/images/${image}/json`, signal);
  }
}

/** Splits an image reference into name and tag or digest; the default tag is `latest`. */
export function splitTag(image: string): { name: string; tag: string } {
  const tagged = withoutDigest(image);
  if (tagged !== image) {
    return { name: tagged.replace(/:[^/:]+$/, ""), tag: image.slice(tagged.length + 1) };
  }
  const colon = image.lastIndexOf(":");
  return colon > image.lastIndexOf("/")
    ? { name: image.slice(0, colon), tag: image.slice(colon + 1) }
    : { name: image, tag: "latest" };
}
