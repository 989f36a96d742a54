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
import { clusterImage } from "../../../model/cluster_image.ts";
import { settingLabels, settingsOf } from "../../../model/container_settings.ts";
import { isImageReference } from "../../../model/image_reference.ts";
import { pinnedSpec } from "../../../model/pinned_image.ts";
import type { Distribution } from "../../../model/pinned_image.ts";
import type { ServiceSpec } from "../../../model/service_spec.ts";
import { sharesOf } from "../../../model/sharing.ts";
import { taggedImage } from "../../../model/tagged_image.ts";
import { imageOf } from "../core/missing.ts";
import type { DeployRequest } from "../model/request.ts";
import type { Version } from "../model/stack.ts";

const PULL_TIMEOUT_MS = 30 * 60_000;
const ASK_TIMEOUT_MS = 30_000;

interface EngineImage {
  readonly Id: string;
  readonly Created?: string;
  readonly RepoDigests?: readonly string[] | null;
  readonly Config?: { readonly Volumes?: Readonly<Record<string, unknown>> | null };
}

/** Asks once for each image, however often the plan is made. */
export class Images {
  readonly warnings: Set<string> = new Set();
  /** The images that only a pull could have shown. */
  readonly lacking: Set<string> = new Set();
  /** For each service, the paths at which its image has volumes that may be new to it. */
  readonly volumePaths: Map<string, readonly string[]> = new Map();
  readonly #parts: RouteParts;
  readonly #request: DeployRequest;
  readonly #signal: AbortSignal;
  readonly #answers = new Map<string, Promise<unknown>>();

  constructor(parts: RouteParts, request: DeployRequest, signal: AbortSignal) {
    [this.#parts, this.#request, this.#signal] = [parts, request, signal];
  }

  /** @param from the version whose digests a rollback restores */
  async resolve(given: ServicePlan, observed: ObservedStack, from?: Version): Promise<ServicePlan> {
    let service = pinned(given, observed, this.#request, from) ??
      await this.#local(given, observed);
    const image = imageOf(service.spec);
    if (!isImageReference(image)) return service;
    if (service.resolveImage) {
      const found = image.includes("@") ? {} : await this.#ofRegistry(image).catch((error) => {
        this.#signal.throwIfAborted();
        this.warnings.add(
          `image ${image} could not be resolved to a digest by its registry (${
            messageOf(error)
          }): each node uses ${image} as it finds it, so versions may differ.`,
        );
        return {};
      });
      service = withResolvedImage(service, pinnedSpec(service.spec, image, found), observed);
    }
    await this.#readVolumes(service);
    return service;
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
      () => this.#get<EngineImage>(`/images/${image}/json`).catch(() => undefined),
    );
  }

  /** Docker Compose runs the image that the engine has. Its tag in the registry may have moved on. */
  async #local(service: ServicePlan, observed: ObservedStack): Promise<ServicePlan> {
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
      if (digest) return pin(digest);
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
    const digest = digestOf(tag, local);
    if (local.RepoDigests?.some((one) => one.split("@")[1] === running.split("@")[1])) return false;
    const filters = JSON.stringify({ label: [`com.docker.swarm.service.id=${current!.ID}`] });
    // A stopped container tells nothing while the service's tasks run on other nodes.
    const all = current!.tasks === 0;
    const [container] = running !== tag ? [] : await this.#get<{ ImageID: string }[]>(
      `/containers/json?all=${all}&filters=${encodeURIComponent(filters)}`,
    ).catch(() => []) ?? [];
    if (running === tag && (!container || container.ImageID === local.Id)) return false;
    const before = await this.#inspect(container?.ImageID ?? running);
    if (before?.Id === local.Id) return false;
    const laterMs = Date.parse(local.Created ?? "") - Date.parse(before?.Created ?? "");
    if (laterMs) return laterMs > 0;
    // Some builds have a fixed date, and the service may run on other nodes. An image that the
    // registry still names is no step back.
    return !digest ||
      digest === (await this.#ofRegistry(tag).catch(() => undefined))?.Descriptor?.digest;
  }

  /** Docker Compose keeps the volumes of a service's image, so they need names. */
  async #readVolumes({ name, spec, current }: ServicePlan): Promise<void> {
    const [image, container] = [imageOf(spec), spec.TaskTemplate?.ContainerSpec];
    const follows = (one: ServiceSpec) => rulesOfServices([one]) === "compose";
    const targets = mountsOf(spec).map(pathOf);
    const isKnown = current && image === imageOf(current.Spec) &&
      follows(current.Spec) === follows(spec) &&
      spec.TaskTemplate?.ForceUpdate === (current.Spec.TaskTemplate?.ForceUpdate ?? 0) &&
      mountsOf(current.Spec).every((mount) => targets.includes(pathOf(mount)));
    // A volume of its own would hide the one that `volumes_from` brings to the same path.
    const inherits = sharesOf(container).some(({ key }) => key === "volumes_from");
    if (isKnown) this.volumePaths.set(name, []);
    if (!hasOneReplica(spec) || isKnown || inherits) return;
    const tag = image.split("@", 1)[0]!;
    let found = await this.#inspect(image) ?? (clusterImage(image) && await this.#inspect(tag));
    const { pull_policy: policy, platform } = settingsOf(container);
    const { DryRun, Pull = !DryRun, Resolve } = this.#request;
    if (!found && follows(spec) && policy !== "never" && Resolve !== "never") {
      if (!Pull) return void this.lacking.add(tag);
      found = await this.#once(`pull ${image}`, () => this.#pull(image, platform));
      if (!found) {
        this.warnings.add(
          `service ${name}: ${tag} cannot be read on this node, so only the volumes in the file outlive a task`,
        );
      }
    }
    if (found) this.volumePaths.set(name, Object.keys(found.Config?.Volumes ?? {}).sort());
  }

  /** Undefined if the pull fails. The task's node then tries, and reports. */
  async #pull(image: string, platform = ""): Promise<EngineImage | undefined> {
    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(PULL_TIMEOUT_MS)]);
    const path = `/images/create?${new URLSearchParams({
      fromImage: taggedImage(image),
      platform,
    })}`;
    const ask = (headers: Record<string, string>) =>
      this.#parts.ownEngine(path, { method: "POST", negotiated: true, headers, signal });
    try {
      const response = await askWithLogins(image, this.#logins(image), ask);
      await response.body?.pipeTo(new WritableStream());
      return await this.#get(`/images/${image}/json`);
    } catch {
      this.#signal.throwIfAborted();
      return undefined;
    }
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

/** The digest under which the image's own registry has served it. */
function digestOf(image: string, found: EngineImage | undefined): string | undefined {
  const repository = image.replace(/:[^/:]+$/, "").replace(/^(docker\.io\/)?(library\/)?/, "");
  return found?.RepoDigests?.find((each) => each.startsWith(`${repository}@`))?.split("@")[1];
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
