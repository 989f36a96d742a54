/** Completes a plan with what the connected node's engine knows: Compose's containers, and images. */
import { withSpec } from "../../src/core/stack/plan.ts";
import type { ObservedStack, ServicePlan, StackPlan } from "../../src/core/stack/plan.ts";
import { rulesOfServices } from "../../src/core/stack/rules.ts";
import {
  hasOneReplica,
  withVolumeNames,
  withVolumes,
} from "../../src/core/stack/unnamed_volumes.ts";
import { clusterImage } from "../../src/model/cluster_image.ts";
import { sharesOf } from "../../src/model/sharing.ts";
import { pinnedSpec } from "../../src/model/pinned_image.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { taggedImage } from "../../src/model/tagged_image.ts";
import { withOwnersVolumes } from "../../src/core/stack/owners_volumes.ts";
import type { VerbContext } from "../verb.ts";
import { oldContainers, oldNetworks } from "./compose_project.ts";
import { containerImage, digestOf, engineImage, pullImage } from "./engine_images.ts";
import { takeoverOf } from "./takeover_plan.ts";
import { NO_TAKEOVER, readTakeover } from "./takeover_record.ts";
import type { Takeover } from "./takeover_record.ts";
import { settingsOf } from "../../src/model/container_settings.ts";
import { lastPush } from "../../src/core/stack/pushed_images.ts";

interface Options {
  readonly stack: string;
  readonly observed: ObservedStack;
  /** False inside a manager, whose client has no engine. */
  readonly hasEngine: boolean;
  /** Whether the engine's image is preferred to the registry's newest. */
  readonly prefersLocal: boolean;
  readonly mayPull: boolean;
  readonly quiet: boolean;
  /** Asks the registries for the remaining digests. */
  readonly resolve: (plan: StackPlan) => Promise<StackPlan>;
}

const specsOf = ({ services }: StackPlan): ServiceSpec[] => services.map(({ spec }) => spec);
const imageOf = (spec?: ServiceSpec): string => spec?.TaskTemplate?.ContainerSpec?.Image ?? "";

/** `takeover` is set if containers or networks of Docker Compose must make way. */
export async function projectPlan(
  context: VerbContext,
  draft: StackPlan,
  options: Options,
): Promise<{ plan: StackPlan; takeover?: Takeover }> {
  const takeover = await findTakeover(context, draft, options);
  const each = async (plan: StackPlan, step: typeof withData): Promise<StackPlan> => ({
    ...plan,
    services: await Promise.all(plan.services.map((one) => step(context, one, takeover, options))),
  });
  const named = await each(await options.resolve(await each(draft, withLocalImage)), withData);
  const specs = withOwnersVolumes(specsOf(named), specsOf(draft));
  const services = named.services.map((one, i) =>
    specs[i] === one.spec ? one : withSpec(one, specs[i]!, options.observed)
  );
  const plan = { ...named, services };
  return takeover.containers.length + takeover.networks.length > 0 ? { plan, takeover } : { plan };
}

async function findTakeover(
  { client, warn }: VerbContext,
  plan: StackPlan,
  { stack, observed, hasEngine }: Options,
): Promise<Takeover> {
  const recorded = await readTakeover(client, stack);
  const none = { ...NO_TAKEOVER, volumes: recorded.volumes };
  if (!hasEngine) return none;
  const isNew = observed.services.length === 0;
  // A manager without a working engine can still update a stack.
  const containers = await oldContainers(client, stack).catch((error) =>
    isNew ? Promise.reject(error) : []
  );
  const isUnfinished = containers.some(({ id }) =>
    recorded.containers.some((each) => each.id === id)
  );
  if (!isNew && !isUnfinished) {
    const twins = containers.filter(({ service, runs, restart }) =>
      (runs || restart.Name === "always") && plan.services.some(({ name }) => name === service)
    ).map(({ name }) => name);
    if (twins.length > 0) {
      warn(
        `Docker Compose also has services of ${stack}, which can write to the same data: remove them with "docker rm -f ${
          twins.join(" ")
        }"`,
      );
    }
    return none;
  }
  const networks = (await oldNetworks(client, stack)).filter(({ Name }) =>
    plan.createNetworks.some((each) => each.Name === Name)
  );
  const isSame = containers.some(({ service }) =>
    plan.services.some(({ name }) => name === service)
  );
  return isSame || networks.length > 0
    ? takeoverOf(containers, networks, isUnfinished ? recorded : none)
    : none;
}

/** A tag such as `latest` may have moved to a version that cannot read the data. */
async function withLocalImage(
  context: VerbContext,
  service: ServicePlan,
  { containers }: Takeover,
  { observed, prefersLocal }: Options,
): Promise<ServicePlan> {
  const image = imageOf(service.spec);
  const ran = containers.find((old) =>
    old.service === service.name && taggedImage(old.image.name) === image
  );
  if (image.includes("@") || !(ran || prefersLocal && image !== imageOf(service.current?.Spec))) {
    return service;
  }
  // A takeover keeps the version that ran, whatever the policy is.
  const { pull_policy: policy } = settingsOf(service.spec.TaskTemplate?.ContainerSpec);
  if (policy === "always" && !ran) return service;
  // The engine's digest of a pushed image may be an old one, or one that no registry serves.
  if (!ran && lastPush(image, observed.pushed)) return service;
  const found = ran ? containerImage(context, ran.image.id) : engineImage(context, image);
  const digest = digestOf(image, await found);
  if (digest === undefined) return service;
  return {
    ...withSpec(service, pinnedSpec(service.spec, image, { Descriptor: { digest } }), observed),
    resolveImage: false,
  };
}

/** Mounts the anonymous volumes of Compose's container, and names those that the image declares. */
async function withData(
  context: VerbContext,
  service: ServicePlan,
  { volumes }: Takeover,
  { observed, hasEngine, mayPull, quiet }: Options,
): Promise<ServicePlan> {
  const { name, current } = service;
  const image = imageOf(service.spec);
  const isKnown = current && image === imageOf(current.Spec) &&
    rulesOfServices([current.Spec]) === "compose";
  if (!hasOneReplica(service.spec) || isKnown) return service;
  let spec = current ? service.spec : withVolumes(service.spec, volumes[name] ?? {});
  // A volume of its own would hide the one that `volumes_from` brings to the same path.
  const inherits = sharesOf(spec.TaskTemplate?.ContainerSpec).some(({ key }) =>
    key === "volumes_from"
  );
  if (hasEngine && !inherits && rulesOfServices([spec]) === "compose") {
    const tag = image.split("@")[0]!;
    let found = await engineImage(context, image) ??
      (clusterImage(image) && await engineImage(context, tag));
    const { pull_policy: policy, platform } = settingsOf(spec.TaskTemplate?.ContainerSpec);
    if (!found && mayPull && policy !== "never") {
      if (!quiet) context.print(`Pulling ${tag}`);
      found = await pullImage(context, image, platform);
      if (!found) {
        context.warn(
          `service ${name}: ${tag} cannot be read on this node, so only the volumes in the file outlive a task`,
        );
      }
    }
    spec = withVolumeNames(spec, Object.keys(found?.Config?.Volumes ?? {}).sort());
  }
  return spec === service.spec ? service : withSpec(service, spec, observed);
}
