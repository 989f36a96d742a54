/**
 * Plans a deployment: compares the objects that a stack's files ask for with those in the cluster,
 * and says for each whether it is created, updated or left alone. Nothing is changed here; the
 * caller shows the plan or applies it.
 */
import type { ServiceSpec, TaskSpec } from "../../../model/services/service_spec.ts";
import { plainVolumes, withPlainVolumes } from "../../../model/data/plain_volumes.ts";
import { STACK_SIZE_LABEL } from "../../../model/stacks/compose_labels.ts";
import { rulesOfServices } from "../rules.ts";
import { keptVolumes, withVolumes } from "../convert/unnamed_volumes.ts";
import { keepScaled } from "../../../model/services/scaling.ts";
import type { DesiredStack, NetworkRequest } from "../convert/desired.ts";
import { serviceChanges } from "./service_changes.ts";
import type { FieldChange } from "./differences.ts";
import { IMAGE_LABEL, runsLabelledImage } from "../naming.ts";
import { withStandIns } from "../convert/engine_networks.ts";
import { keepStopped } from "../../../model/services/stopped.ts";
import { settingsOf } from "../../../model/containers/container_settings.ts";
import { clusterImage } from "../../../model/images/cluster_image.ts";
import { withLastPush } from "./pushed_images.ts";
import type { FileStep, ObservedService, ObservedStack } from "./observed_stack.ts";

export type { FileStep, ObservedService, ObservedStack };

/**
 * When to ask the registry for the digest of an image. `changed` asks only for a new service or
 * another image name. `as-compose` lets the service's `pull_policy` decide.
 */
export type ResolveImage = "always" | "changed" | "never" | "as-compose";

export interface ServicePlan {
  readonly name: string;
  readonly step: "create" | "update" | "none";
  /** The spec that the deployment writes. */
  readonly spec: ServiceSpec;
  /** The service in the cluster; absent for a new one. */
  readonly current?: ObservedService;
  readonly changes: readonly FieldChange[];
  /** Number of running tasks that are replaced. */
  readonly replaces: number;
  /** Set if the tasks only start again, so that they can keep their containers. */
  readonly isRestart?: true;
  /** Whether the registry is asked for the image's digest. */
  readonly resolveImage: boolean;
  /**
   * Fallback if the registry does not answer: the new spec, but with the currently running image.
   * Undefined if the file specifies a different image.
   */
  readonly asItRuns?: ServiceSpec;
  /** A line for the plan that names the node on which the service's new data is created. */
  readonly newData?: string | undefined;
}

export const getsNewContainers = ({ current, changes }: ServicePlan): boolean =>
  !current || changes.some(({ replaces }) => replaces);

export interface StackPlan {
  /** For each new network, the subnet that it takes over from Docker Compose, if there is one. */
  readonly keptSubnets?: ReadonlyMap<string, string | undefined>;
  readonly createNetworks: readonly NetworkRequest[];
  readonly files: readonly { kind: "secret" | "config"; name: string; step: FileStep }[];
  readonly services: readonly ServicePlan[];
  /** Services that are no longer in the file; only --prune removes them. */
  readonly gone: readonly ObservedService[];
  /** Whether the deployment adds the cluster's first domain, which starts the proxy. */
  readonly startsProxy?: boolean;
}

/**
 * Compares a stack's files with the cluster. The labels in `mark` are added to every service. A
 * service that is no longer in the files is listed in the plan's `gone` field only if it already
 * has these labels.
 */
export function planStack(
  written: DesiredStack,
  observed: ObservedStack,
  resolveImage: ResolveImage,
  mark: Readonly<Record<string, string>> = {},
): StackPlan {
  // An external network that only one engine has gets a cluster network that stands in for it.
  const desired = withStandIns(written, observed.networks, observed.engineNetworks);
  const isMarked = ({ Spec }: ObservedService) =>
    Object.entries(mark).every(([label, value]) => Spec.Labels?.[label] === value);
  const current = new Map(observed.services.map((service) => [service.Spec.Name ?? "", service]));
  const wanted = new Set(desired.services.map((spec) => spec.Name ?? ""));
  const stackSize = String(new Set([...wanted, ...current.keys()]).size);
  return {
    createNetworks: desired.networks.filter(({ Name }) => !observed.networks.has(Name)),
    files: desired.files.map(({ kind, name }) => ({
      kind,
      name,
      step: observed.files.get(`${kind} ${name}`) ?? "create",
    })),
    services: desired.services.map((spec) => {
      const running = current.get(spec.Name ?? "");
      const Labels = { ...spec.Labels, ...sizeLabel(spec, running, stackSize), ...mark };
      return planService({ ...spec, Labels }, running, observed, byPullPolicy(spec, resolveImage));
    }),
    gone: observed.services.filter((service) =>
      !wanted.has(service.Spec.Name ?? "") && isMarked(service)
    ),
  };
}

/**
 * Under Compose's rules, a service records how many services its stack had when it was created. A
 * running service keeps its value, so that adding a service changes no other.
 */
function sizeLabel(
  spec: ServiceSpec,
  running: ObservedService | undefined,
  stackSize: string,
): Record<string, string> {
  const size = running ? running.Spec.Labels?.[STACK_SIZE_LABEL] : stackSize;
  return size && rulesOfServices([spec]) === "compose" ? { [STACK_SIZE_LABEL]: size } : {};
}

/** When the digest of a service's image is looked up, given its `pull_policy` and the request. */
function byPullPolicy({ TaskTemplate }: ServiceSpec, asked: ResolveImage): ResolveImage {
  const policy = settingsOf(TaskTemplate?.ContainerSpec).pull_policy;
  // A digest would make nodes pull although they have the image, which these policies forbid.
  if (policy === "missing" || policy === "never") return "never";
  if (asked !== "as-compose") return asked;
  // Compose runs an image as soon as it is built, and a push to the cluster is the equivalent.
  if (clusterImage(TaskTemplate?.ContainerSpec?.Image ?? "")) return "always";
  return policy ?? "changed";
}

function planService(
  wanted: ServiceSpec,
  current: ObservedService | undefined,
  observed: ObservedStack,
  resolveImage: ResolveImage,
): ServicePlan {
  const name = wanted.Name ?? "";
  if (!current) {
    return {
      name,
      step: "create",
      spec: withLastPush(wanted, undefined, observed.pushed),
      changes: [],
      replaces: 0,
      resolveImage: resolveImage !== "never",
    };
  }
  // Comparing the image labels is not enough. If a user has changed the service's image by hand,
  // the label still names the image from the compose file.
  const sameImage = current.Spec.Labels?.[IMAGE_LABEL] === wanted.Labels?.[IMAGE_LABEL] &&
    runsLabelledImage(current.Spec);
  const keepImage = sameImage && resolveImage !== "always";
  return withChanges({
    name,
    step: "none",
    spec: withRunningValues(wanted, current.Spec, keepImage),
    current,
    changes: [],
    replaces: 0,
    resolveImage: resolveImage === "always" || (resolveImage === "changed" && !sameImage),
    ...(sameImage ? { asItRuns: withRunningValues(wanted, current.Spec, true) } : {}),
  }, observed);
}

/**
 * Completes the plan after the image's digest has been looked up in the registry. If the lookup
 * succeeded, `spec` contains the digest. If the lookup failed, the service keeps its running image,
 * unless the compose file names a different image. A registry outage thus does not cause tasks to
 * be replaced.
 */
export function withResolvedImage(
  plan: ServicePlan,
  spec: ServiceSpec,
  observed: ObservedStack,
): ServicePlan {
  const answered = spec.TaskTemplate?.ContainerSpec?.Image?.includes("@") ?? false;
  return withChanges({ ...plan, spec: answered ? spec : plan.asItRuns ?? spec }, observed);
}

/** The plan for another spec of the same service. */
export function withSpec(
  plan: ServicePlan,
  spec: ServiceSpec,
  observed: ObservedStack,
): ServicePlan {
  return withChanges({ ...plan, spec }, observed);
}

/**
 * Fills in `step`, `changes` and `replaces` by comparing the plan's spec with the running service.
 */
function withChanges(plan: ServicePlan, observed: ObservedStack): ServicePlan {
  const { current } = plan;
  if (!current) return plan;
  // A label with the digest of the last push to the cluster's registry makes a new push a change.
  const spec = withLastPush(plan.spec, current.Spec, observed.pushed);
  const changes = serviceChanges(current, spec, observed);
  const replaced = changes.some((change) => change.replaces);
  return {
    ...plan,
    spec,
    step: changes.length > 0 ? "update" : "none",
    changes,
    replaces: replaced ? current.tasks : 0,
  };
}

/**
 * Copies values from the running service into the new spec, because the compose file does not
 * specify them: a stop, the counter of forced updates, the autoscaled number of replicas, the list
 * of volumes that may have no driver or options ("plain" volumes), the names that fleet gave to
 * anonymous volumes and, if `keepImage` is true, the running image.
 */
function withRunningValues(
  fromFile: ServiceSpec,
  current: ServiceSpec,
  keepImage: boolean,
): ServiceSpec {
  const scaled = keepScaled(fromFile, current);
  const stopped = keepStopped(scaled, current);
  const mounted = withVolumes(stopped, keptVolumes(current));
  const wanted = withPlainVolumes(mounted, plainVolumes(current.Labels));

  const task = wanted.TaskTemplate ?? {};
  const runningTask = current.TaskTemplate ?? {};
  const platforms = runningTask.Placement?.Platforms;
  const next: TaskSpec = { ...task, ForceUpdate: runningTask.ForceUpdate ?? 0 };
  if (!keepImage) return { ...wanted, TaskTemplate: next };
  return {
    ...wanted,
    TaskTemplate: {
      ...next,
      ContainerSpec: {
        ...task.ContainerSpec,
        ...(runningTask.ContainerSpec?.Image === undefined
          ? {}
          : { Image: runningTask.ContainerSpec.Image }),
      },
      Placement: { ...task.Placement, ...(platforms ? { Platforms: platforms } : {}) },
    },
  };
}
