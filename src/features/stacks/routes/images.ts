/** Decides which image each service of a plan runs, with this node's engine and the registries. */
import type { RouteParts } from "../../../api/routes/parts.ts";
import { distribution } from "../../../api/routes/services/image_digest.ts";
import { askWithLogins, lookupLogins } from "../../../api/routes/services/lookup_logins.ts";
import { FleetError, messageOf } from "../../../base/errors.ts";
import { IMAGE_LABEL } from "../../../core/stack/naming.ts";
import { withResolvedImage, withSpec } from "../../../core/stack/plan.ts";
import type { ObservedStack, ServicePlan } from "../../../core/stack/plan.ts";
import { lastPush } from "../../../core/stack/pushed_images.ts";
import { rulesOfServices } from "../../../core/stack/rules.ts";
import { hasOneReplica, mountsOf, pathOf } from "../../../core/stack/unnamed_volumes.ts";
import { clusterImage, IMAGE_REGISTRY, storedAs } from "../../../model/cluster_image.ts";
import { settingLabels, settingsOf } from "../../../model/container_settings.ts";
import { isImageReference } from "../../../model/image_reference.ts";
import { pinnedSpec } from "../../../model/pinned_image.ts";
import type { Distribution } from "../../../model/pinned_image.ts";
import { isPullLimit, pullLimitError } from "../../../model/pull_limit.ts";
import { loginInHeader } from "../../../model/registry_login.ts";
import type { ServiceSpec } from "../../../model/service_spec.ts";
import { sharesOf } from "../../../model/sharing.ts";
import { taggedImage } from "../../../model/tagged_image.ts";
import { imageOf } from "../core/missing.ts";
import type { DeployRequest } from "../model/request.ts";
import type { Version } from "../model/stack.ts";

const PULL_TIMEOUT_MS = 30 * 60_000;
const ASK_TIMEOUT_MS = 30_000;
/** The end of a pull's output has its error. */
const TAIL_CHARS = 4_000;
const NO_REASON = "the engine gives no reason";

interface EngineImage {
  readonly Id: string;
  readonly Created?: string;
  readonly RepoDigests?: readonly string[] | null;
  readonly Config?: {
    readonly Volumes?: Readonly<Record<string, unknown>> | null;
    readonly Healthcheck?: { readonly Test?: readonly string[] | null } | null;
  };
}

/** Asks once for each image, however often the plan is made. */
export class Images {
  readonly warnings: Set<string> = new Set();
  /** The images that only a pull could have shown. */
  readonly lacking: Set<string> = new Set();
  /** For each service, the paths at which its image has volumes that may be new to it. */
  readonly volumePaths: Map<string, readonly string[]> = new Map();
  /** The services whose images this node has, and which have no health check. */
  readonly unchecked: Set<string> = new Set();
  readonly #parts: RouteParts;
  readonly #request: DeployRequest;
  readonly #signal: AbortSignal;
  readonly #answers = new Map<string, Promise<unknown>>();

  constructor(parts: RouteParts, request: DeployRequest, signal: AbortSignal) {
    [this.#parts, this.#request, this.#signal] = [parts, request, signal];
  }

  /**
   * @param from the version whose digests a rollback restores
   * @throws FleetError conflict if a registry's limit keeps a new image away
   */
  async resolve(
    given: ServicePlan,
    { observed, ran }: { observed: ObservedStack; ran: ReadonlyMap<string, string> },
    from?: Version,
  ): Promise<ServicePlan> {
    let service = pinned(given, observed, this.#request, from) ??
      await this.#local(given, observed, ran.get(given.name));
    const image = imageOf(service.spec);
    if (!isImageReference(image)) return service;
    if (service.resolveImage) {
      const found = image.includes("@") ? {} : await this.#lookUp(service, image);
      if (!found) return service;
      const spec = pinnedSpec(
        service.spec,
        image,
        withKnownPlatforms(found, service.current?.Spec),
      );
      service = withResolvedImage(service, spec, observed);
    }
    await this.#readVolumes(service);
    if (this.#request.Selection?.Start) await this.#readCheck(service);
    return service;
  }

  /** Undefined if the request will be repeated with a pull. Empty if the digest stays unknown. */
  async #lookUp(service: ServicePlan, image: string): Promise<Distribution | undefined> {
    const { DryRun, Pull = !DryRun, Selection } = this.#request;
    const isNew = Selection && !service.asItRuns && !clusterImage(image) &&
      this.#mayPull(service) &&
      !await this.#inspect(image);
    if (isNew && !Pull && !DryRun) return void this.lacking.add(image);
    // A single node has no use for the image's platforms, and its pull tells the digest.
    if (isNew && Pull && (await this.#parts.own.read((view) => view.count("node"))).value === 1) {
      const digest = digestOf(image, (await this.#pull(image, service.spec)).found);
      if (digest) return { Descriptor: { digest } };
    }
    try {
      return await this.#ofRegistry(image);
    } catch (error) {
      this.#signal.throwIfAborted();
      const why = messageOf(error);
      const isMissing = !service.asItRuns && isPullLimit(why) && !await this.#inspect(image);
      if (isMissing) throw pullLimitError(image);
      const result = imageOf(service.asItRuns).includes("@")
        ? `service ${service.name} keeps its image`
        : `each node uses ${image} as it finds it, so versions may differ`;
      this.warnings.add(
        `image ${image} could not be resolved to a digest by its registry (${why}): ${result}.`,
      );
      return {};
    }
  }

  #once<T>(key: string, ask: () => Promise<T>): Promise<T> {
    if (!this.#answers.has(key)) this.#answers.set(key, ask());
    return this.#answers.get(key) as Promise<T>;
  }

  #logins(image: string) {
    const given = this.#request.Folder?.Logins?.[image.split("@", 1)[0]!];
    return lookupLogins(this.#parts.own, given, this.#signal);
  }

  #ofRegistry(image: string): Promise<Distribution> {
    const { ownEngine } = this.#parts;
    return this.#once(
      image,
      () => distribution(ownEngine, image, this.#logins(image), this.#signal),
    );
  }

  /** Undefined if the engine lacks the object. @throws FleetError unavailable */
  async #get<T>(path: string): Promise<T | undefined> {
    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
    const response = await this.#parts.ownEngine(path, { method: "GET", negotiated: true, signal });
    const text = await response.text();
    if (response.status >= 500) throw new FleetError("unavailable", `the engine fails: ${text}`);
    return response.ok && text !== "" ? JSON.parse(text) as T : undefined;
  }

  /** A manager without a working engine can still update a stack. */
  #inspect(image: string): Promise<EngineImage | undefined> {
    return this.#once(
      `engine ${image}`,
      () => this.#find(image).catch(() => undefined),
    );
  }

  async #find(image: string): Promise<EngineImage | undefined> {
    const copy = copyOf(image);
    return await this.#get<EngineImage>(`/images/${image}/json`) ??
      (copy ? await this.#get<EngineImage>(`/images/${copy}/json`) : undefined);
  }

  /** Docker Compose runs the image that the engine has. Its tag in the registry may have moved on. */
  async #local(
    service: ServicePlan,
    observed: ObservedStack,
    last = "",
  ): Promise<ServicePlan> {
    const { Folder, Takeover, Resolve, Selection } = this.#request;
    const written = taggedImage(service.spec.Labels?.[IMAGE_LABEL] ?? imageOf(service.spec));
    if (written.includes("@") || !isImageReference(written)) return service;
    const pin = (digest: string): ServicePlan => ({
      ...withSpec(service, pinnedSpec(service.spec, written, { Descriptor: { digest } }), observed),
      resolveImage: false,
    });
    // A takeover keeps the version that ran, whatever the policy is.
    const ran = Takeover?.Containers.find((old) =>
      old.Service === service.name && taggedImage(old.Image) === imageOf(service.spec)
    );
    if (ran) {
      const path = `/images/${encodeURIComponent(ran.ImageID)}/json`;
      const digest = digestOf(written, await this.#get(path));
      return digest === undefined ? service : pin(digest);
    }
    const { pull_policy: policy } = settingsOf(service.spec.TaskTemplate?.ContainerSpec);
    const running = imageOf(service.current?.Spec);
    const wasKept = settingsOf(service.current?.Spec.TaskTemplate?.ContainerSpec).pull_policy;
    // After an edit, too, no pull may replace an image that was built here.
    if (!Folder && !policy && wasKept === "missing" && running === written) {
      return withSpec(service, withoutPull(service.spec), observed);
    }
    // The engine's digest of a pushed image may be an old one, or one that no registry serves.
    if (
      !Selection || Resolve === "always" || policy === "always" || clusterImage(written) ||
      lastPush(written, observed.pushed)
    ) return service;
    const local = await this.#inspect(written);
    const digest = digestOf(written, local);
    if (!local) return service;
    if (running.split("@", 1)[0] !== written) {
      // A deployment pulls by digest, which leaves the engine's tag behind. After `down`, that
      // older image must not start on the newer one's data.
      const [tag, before] = last.split("@");
      const isBehind = digest && before && tag === written && before !== digest &&
        !await this.#isLater(local, await this.#inspect(last), written);
      if (digest) return pin(isBehind ? before : digest);
      if (policy || !await this.#ofRegistry(written).catch(() => undefined)) return service;
      return { ...withSpec(service, withoutPull(service.spec), observed), resolveImage: false };
    }
    const isNewer = await this.#isNewer(local, service, written);
    if (digest) return isNewer ? pin(digest) : service;
    // A pull would replace an image that was built here under a registry's tag.
    const keeps = !policy && (wasKept === "missing" || isNewer && running !== written);
    const spec = keeps ? withoutPull(service.spec) : service.spec;
    if (!isNewer) return withSpec(service, spec, observed);
    return { ...withSpec(service, withBuild(spec, written), observed), resolveImage: false };
  }

  /** Whether a pull or a build has moved the engine's tag since the service got its image. */
  async #isNewer(local: EngineImage, { current }: ServicePlan, tag: string): Promise<boolean> {
    const running = imageOf(current!.Spec);
    if (local.RepoDigests?.some((one) => one.split("@")[1] === running.split("@")[1])) return false;
    const filters = JSON.stringify({ label: [`com.docker.swarm.service.id=${current!.ID}`] });
    // A stopped container tells nothing while the service's tasks run on other nodes.
    const all = current!.tasks === 0;
    const [container] = running !== tag ? [] : await this.#get<{ ImageID: string }[]>(
      `/containers/json?all=${all}&filters=${encodeURIComponent(filters)}`,
    ).catch(() => []) ?? [];
    if (running === tag && (!container || container.ImageID === local.Id)) return false;
    return await this.#isLater(local, await this.#inspect(container?.ImageID ?? running), tag);
  }

  async #isLater(local: EngineImage, before: EngineImage | undefined, tag: string) {
    const digest = digestOf(tag, local);
    if (before?.Id === local.Id) return false;
    const laterMs = Date.parse(local.Created ?? "") - Date.parse(before?.Created ?? "");
    if (laterMs) return laterMs > 0;
    // Some builds have a fixed date, and the service may run on other nodes. An image that the
    // registry still names is no step back.
    return !digest ||
      digest === (await this.#ofRegistry(tag).catch(() => undefined))?.Descriptor?.digest;
  }

  /** Docker Compose keeps the volumes of a service's image, so they need names. */
  async #readVolumes(service: ServicePlan): Promise<void> {
    const { name, spec, current } = service;
    const image = imageOf(spec);
    const targets = mountsOf(spec).map(pathOf);
    const isKnown = current && image === imageOf(current.Spec) &&
      follows(current.Spec) === follows(spec) &&
      spec.TaskTemplate?.ForceUpdate === (current.Spec.TaskTemplate?.ForceUpdate ?? 0) &&
      mountsOf(current.Spec).every((mount) => targets.includes(pathOf(mount)));
    if (isKnown) this.volumePaths.set(name, []);
    if (!keepsVolumes(spec) || isKnown) return;
    const tag = image.split("@", 1)[0]!;
    let found = await this.#inspect(image) ?? (clusterImage(image) && await this.#inspect(tag));
    const { DryRun, Pull = !DryRun } = this.#request;
    if (!found && this.#mayPull(service)) {
      if (!Pull) return void this.lacking.add(tag);
      const pulled = await this.#pull(image, spec);
      found = pulled.found;
      if (!found) {
        this.warnings.add(
          `service ${name}: ${tag} cannot be read on this node (${pulled.failure}), so only the volumes in the file outlive a task`,
        );
      }
    }
    if (found) this.volumePaths.set(name, Object.keys(found.Config?.Volumes ?? {}).sort());
  }

  async #readCheck({ name, spec }: ServicePlan): Promise<void> {
    const image = imageOf(spec);
    const found = await this.#inspect(image) ?? await this.#find(image).catch(() => undefined);
    const [kind = "NONE"] = found?.Config?.Healthcheck?.Test ?? [];
    if (found && kind === "NONE") this.unchecked.add(name);
  }

  #mayPull({ spec }: ServicePlan): boolean {
    return follows(spec) && keepsVolumes(spec) && this.#request.Resolve !== "never" &&
      settingsOf(spec.TaskTemplate?.ContainerSpec).pull_policy !== "never";
  }

  /**
   * Pulls the cluster's copy if there is one, which all other nodes then get too. After a failure,
   * the task's node tries, and reports.
   * @throws FleetError conflict at the registry's limit
   */
  #pull(image: string, spec: ServiceSpec): Promise<{ found?: EngineImage; failure?: string }> {
    const { platform = "" } = settingsOf(spec.TaskTemplate?.ContainerSpec);
    return this.#once(`pull ${image}`, async () => {
      const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(PULL_TIMEOUT_MS)]);
      const ask = (from: string) => (headers: Record<string, string>) =>
        this.#parts.ownEngine(
          `/images/create?${new URLSearchParams({ fromImage: taggedImage(from), platform })}`,
          { method: "POST", negotiated: true, headers, signal },
        );
      // The cluster keeps only the variants for its nodes' own architectures.
      const [logins, copy] = [this.#logins(image), platform ? undefined : copyOf(image)];
      const auth = loginInHeader(logins.given) && logins.given;
      let failure: string;
      try {
        if (copy && await this.#parts.publicImages?.share(image, auth, signal).catch(() => false)) {
          await failureOf(await ask(copy)({}));
          const found = await this.#find(image);
          if (found) return { found };
        }
        failure = await failureOf(await askWithLogins(image, logins, ask(image)));
        const found = await this.#find(image);
        if (found) return { found };
      } catch (error) {
        this.#signal.throwIfAborted();
        failure = messageOf(error);
      }
      if (isPullLimit(failure)) throw pullLimitError(image.split("@", 1)[0]!);
      return { failure };
    });
  }
}

const follows = (spec: ServiceSpec): boolean => rulesOfServices([spec]) === "compose";

/** A volume of its own would hide the one that `volumes_from` brings to the same path. */
const keepsVolumes = (spec: ServiceSpec): boolean =>
  hasOneReplica(spec) &&
  !sharesOf(spec.TaskTemplate?.ContainerSpec).some(({ key }) => key === "volumes_from");

/** An image that came from the engine has no platforms. Adding them would replace its tasks. */
function withKnownPlatforms(found: Distribution, running: ServiceSpec | undefined): Distribution {
  const isSame = running && imageOf(running).split("@")[1] === found.Descriptor?.digest;
  const hasPlatforms = running?.TaskTemplate?.Placement?.Platforms?.length;
  return isSame && !hasPlatforms ? { ...found, Platforms: [] } : found;
}

/** The name of the cluster's copy of an image from another registry. */
function copyOf(image: string): string | undefined {
  const stored = clusterImage(image) ? undefined : storedAs(image);
  return stored && `${IMAGE_REGISTRY}/${stored.name}@${stored.reference}`;
}

/** Waits for the end of a pull, and returns its error. */
async function failureOf({ body }: Response): Promise<string> {
  let tail = "";
  for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    tail = (tail + text).slice(-TAIL_CHARS);
  }
  try {
    const { error, errorDetail, message } = JSON.parse(tail.trim().split("\n").at(-1)!);
    return String(errorDetail?.message ?? error ?? message ?? NO_REASON);
  } catch {
    return NO_REASON;
  }
}

/** The service with the image that was just built, or that it had in the version `from`. */
function pinned(
  service: ServicePlan,
  observed: ObservedStack,
  { Folder }: DeployRequest,
  from: Version | undefined,
): ServicePlan | undefined {
  const image = taggedImage(service.spec.Labels?.[IMAGE_LABEL] ?? "");
  const then = from?.Parts?.Services.find(({ Name }) => Name === service.name);
  const [tag, digest] = then?.Image.split("@") ?? [];
  const Platforms = then?.Platforms.map((one) => one.split("/"))
    .map(([os = "", architecture = ""]) => ({ os, architecture })) ?? [];
  const built = new Map(Object.entries(Folder?.Built ?? {}));
  const found = built.get(service.name) ?? built.get(image) ??
    (digest && tag === image ? { Descriptor: { digest }, Platforms } : undefined);
  if (!found) return undefined;
  const spec = pinnedSpec(service.spec, image, found);
  return { ...withResolvedImage(service, spec, observed), resolveImage: false };
}

/** The digest under which the image's own registry has served it, to the engine or the leader. */
function digestOf(image: string, found: EngineImage | undefined): string | undefined {
  const repository = image.replace(/:[^/:]+$/, "").replace(/^(docker\.io\/)?(library\/)?/, "");
  const all = found?.RepoDigests ?? [];
  const isCopy = (each: string) => each === copyOf(`${image}@${each.split("@")[1]}`);
  return (all.find((each) => each.startsWith(`${repository}@`)) ?? all.find(isCopy))?.split("@")[1];
}

function withoutPull(spec: ServiceSpec): ServiceSpec {
  const task = spec.TaskTemplate;
  const Labels = { ...task?.ContainerSpec?.Labels, ...settingLabels({ pull_policy: "missing" }) };
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...task?.ContainerSpec, Labels } } };
}

/** An image that was built here has no digest, so only a forced update starts it. */
function withBuild(spec: ServiceSpec, Image: string): ServiceSpec {
  const task = spec.TaskTemplate;
  const [ContainerSpec, ForceUpdate] = [
    { ...task?.ContainerSpec, Image },
    (task?.ForceUpdate ?? 0) + 1,
  ];
  return { ...spec, TaskTemplate: { ...task, ContainerSpec, ForceUpdate } };
}
