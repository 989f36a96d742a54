/**
 * Decides which image each service of a deployment runs. In order, that is the image of a new build
 * or a rollback, the image in this node's engine, or the registry's.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import {
  type ObservedStack,
  type ServicePlan,
  withResolvedImage,
  withSpec,
} from "@/src/core/stack/plan/plan.ts";
import { lastPush } from "@/src/core/stack/plan/pushed_images.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { type Distribution, pinnedSpec } from "@/src/model/images/pinned_image.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { imageOf, withPolicy } from "../core/spec_image.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { Version } from "../../records/model/stack.ts";
import { lacksHealthCheck, newVolumesOf } from "./image_contents.ts";
import { ImageSources } from "./image_sources.ts";
import type { PullFailure } from "./pull_for_deployment.ts";
import { restoreTag } from "./container_image.ts";
import type { ImageWork } from "./image_work.ts";
import { withLocalImage } from "./local_images.ts";
import { lookUpImage } from "./look_up_image.ts";
import type { ImageHistory } from "../core/image_history.ts";
import { checkOtherSources } from "./missing_image.ts";
import { withBuiltOrRestoredImage } from "../core/built_or_restored.ts";
import {
  forbidsPulls,
  hasComposeRules,
  hasPolicyNever,
  needsImageFirst,
  pullsNow,
} from "../core/pull_rules.ts";
import { digestIn, withoutDigest } from "@/src/model/images/image_digest.ts";

export class Images {
  readonly warnings: Set<string> = new Set();
  /** The images that need a pull which this request may not make. The client then asks again. */
  readonly lacking: Set<string> = new Set();
  /** For each service, the paths at which its image has volumes that may be new to it. */
  readonly volumePaths: Map<string, readonly string[]> = new Map();
  /** The services whose images this node has, and which have no health check. */
  readonly withoutHealthCheck: Set<string> = new Set();
  readonly #parts: RouteParts;
  readonly #work: ImageWork;

  constructor(parts: RouteParts, request: DeployRequest, signal: AbortSignal) {
    this.#parts = parts;
    const sources = new ImageSources(parts, request, signal);
    this.#work = { request, sources, signal, warnings: this.warnings, lacking: this.lacking };
  }

  /**
   * Returns the service with the image that it will run, if possible pinned by a digest.
   * @param rollbackTo the version whose digests a rollback restores
   * @throws FleetError conflict if a registry's limit keeps a new image away, or no node can get it
   */
  async resolve(
    planned: ServicePlan,
    history: ImageHistory,
    rollbackTo?: Version,
  ): Promise<ServicePlan> {
    const { observed } = history;
    const { request, sources } = this.#work;
    const warn = (line: string): void => {
      this.warnings.add(line);
    };
    const builtOrRestored = withBuiltOrRestoredImage(planned, observed, request, rollbackTo);
    // The image of a build or of a rollback is known to exist, so it needs no checks.
    const needsChecks = !builtOrRestored;
    let service = builtOrRestored ??
      await withLocalImage(planned, { ...history, sources, request, warn });
    const image = imageOf(service.spec);
    if (!isImageReference(image)) return service;
    if (service.resolveImage) {
      const lookUp = await lookUpImage(this.#work, service, image);
      if (lookUp.kind === "awaits-pull") return service;
      const found = lookUp.kind === "found" ? lookUp.distribution : {};
      service = await this.#pin(service, image, found, observed);
    }
    if (needsChecks && await this.#needsPolicyNever(service)) {
      service = withSpec(service, withPolicy(service.spec, "never"), observed);
    }
    const volumes = await newVolumesOf(this.#work, service);
    if (volumes.kind === "known") this.volumePaths.set(service.name, volumes.paths);
    // An image that somebody has pushed to the cluster's registry is available to all nodes.
    const needsSource = needsChecks && !lastPush(image, observed.pushed);
    if (needsSource) await this.#requireSource(service, image);
    const startsNow = request.Selection?.Start;
    if (startsNow && await lacksHealthCheck(this.#work, service)) {
      this.withoutHealthCheck.add(service.name);
    }
    return service;
  }

  /** Gives the service the digest and the platforms that a lookup of `image` has found. */
  async #pin(
    service: ServicePlan,
    image: string,
    found: Distribution,
    observed: ObservedStack,
  ): Promise<ServicePlan> {
    const spec = pinnedSpec(service.spec, image, withKnownPlatforms(found, service.current?.Spec));
    const pinned = withResolvedImage(service, spec, observed);
    const isComposePull = hasComposeRules(spec) && found.Descriptor && !clusterImage(image);
    if (isComposePull && !this.#work.request.DryRun) await restoreTag(pinned, this.#work.sources);
    return pinned;
  }

  /**
   * Whether the service must get `pull_policy: never`. With `--pull never`, an image that this node
   * lacks has no digest, so other nodes would pull it. The policy prevents that. An unchanged image
   * keeps the policy that it has.
   */
  async #needsPolicyNever({ spec, current, asItRuns }: ServicePlan): Promise<boolean> {
    const image = imageOf(spec);
    if (!forbidsPulls(this.#work.request) || !hasComposeRules(spec) || clusterImage(image)) {
      return false;
    }
    const isSameImage = asItRuns !== undefined;
    if (isSameImage) return hasPolicyNever(current?.Spec);
    return !await this.#work.sources.inspect(image);
  }

  /**
   * Makes sure that this node or another one has the service's new image, and pulls it if
   * necessary.
   * @param image the image's name before it was pinned
   * @throws FleetError conflict if no node has the image, or can get it
   */
  async #requireSource(service: ServicePlan, image: string): Promise<void> {
    if (!needsImageFirst(service, image, this.#work.request)) return;
    const { spec } = service;
    const { sources } = this.#work;
    const pinned = imageOf(spec);
    // In containerd's store, an image whose tag has moved has only its id, which is its digest.
    if (await sources.inspect(pinned) || await sources.inspect(digestIn(pinned) ?? pinned)) return;
    let failure: PullFailure | undefined;
    let isListed = false;
    if (!hasPolicyNever(spec)) {
      if (!pullsNow(this.#work.request)) return await this.#postponePull(image);
      // A registry can list an image and still refuse it, so only a pull tells.
      const pull = sources.pulled(pinned) ?? sources.pulled(image) ?? sources.pull(pinned, spec);
      failure = (await pull).failure;
      if (failure === undefined) return;
      isListed = await this.#isInRegistry(image);
    }
    await checkOtherSources(this.#parts.own, { spec, image, failure, isListed }, this.#work.signal);
  }

  /**
   * Adds the image to `lacking`, so that the client announces the pull and asks again. A dry run
   * skips this if the registry lists the image.
   */
  async #postponePull(image: string): Promise<void> {
    if (this.#work.request.DryRun && await this.#isInRegistry(image)) return;
    this.lacking.add(withoutDigest(image));
  }

  #isInRegistry(image: string): Promise<boolean> {
    return this.#work.sources.ofRegistry(image).then(() => true, () => false);
  }
}

/**
 * Drops the platforms if the service runs the same digest without any, as it does with an image
 * from the engine. Adding them would replace its tasks.
 */
function withKnownPlatforms(found: Distribution, running: ServiceSpec | undefined): Distribution {
  const isSame = running && digestIn(imageOf(running)) === found.Descriptor?.digest;
  const hasPlatforms = running?.TaskTemplate?.Placement?.Platforms?.length;
  return isSame && !hasPlatforms ? { ...found, Platforms: [] } : found;
}
