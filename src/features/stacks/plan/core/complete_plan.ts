/**
 * Adds to the first draft of a deployment's plan what the compose file does not say: each service's
 * proxy variables (such as `HTTP_PROXY`) and data, the restarts, and the subnets of new networks.
 */
import { specOf } from "@/src/model/networks/create_request.ts";
import type { NetworkRequest } from "@/src/core/stack/convert/desired.ts";
import { getsNewContainers, type ServicePlan, type StackPlan } from "@/src/core/stack/plan/plan.ts";
import { withRestarts } from "@/src/core/stack/plan/plan_restarts.ts";
import { EXTERNAL_DRIVER } from "@/src/model/networks/node_networks.ts";
import { isPaused } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { volumeEntries } from "../../records/core/data_entries.ts";
import { type Loss, startingEmpty } from "../../data/core/lost_data.ts";
import { ownerNames } from "@/src/model/services/sharing.ts";
import { looseVolumesOf, withoutMereNames } from "../../data/core/anonymous_volumes.ts";
import { withData } from "../../data/core/mounts.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { withNewProxies } from "./planned_proxies.ts";
import { oneOffPlan } from "../../one_offs/one_off_spec.core.ts";
import { withoutEndlessWaits } from "./compose_mistakes.ts";
import { repeatReason } from "./finished_services.ts";
import type { CheckContext } from "./check_context.ts";
import type { PlanInput } from "./plan_input.ts";
import { backToOriginals } from "../../project_files/core/back_to_originals.ts";
import type { StackOriginals } from "../../project_files/core/planned_originals.ts";
import { keepingSubnet } from "./kept_subnets.ts";
import { dataOf } from "../../records/core/takeover_volumes.ts";
import { currentDeployment } from "../../versions/model/stack_lookups.ts";
import { getsCopies, nodeWithOriginals, originalsOn } from "./plan_originals.ts";
import { hasOneReplica } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { commonMounts } from "@/src/model/data/task_data.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

export interface CompletedPlan {
  readonly plan: StackPlan;
  /** The services as the request has them, before the plan adds restarts. */
  readonly requested: readonly ServicePlan[];
  readonly newNetworks: readonly ReturnType<typeof keepingSubnet>[];
  /** The project's own files that each service mounts in place of their stored copies. */
  readonly originals: StackOriginals;
  /** Whether the updated services lose their originals, and mount only copies. */
  readonly getsCopies: boolean;
  /** By service, the constraint that keeps it on this node during a takeover. */
  readonly takeoverConstraints: ReadonlyMap<string, string>;
  /** Sentences about services that wait for the health of a service without a health check. */
  readonly endlessWaits: {
    readonly failures: readonly string[];
    readonly warnings: readonly string[];
  };
  readonly proxyWarnings: readonly string[];
}

/** @param givenUp the lost data without which the services may start */
export function completePlan(context: CheckContext, givenUp: readonly Loss[]): CompletedPlan {
  const { view, input, draft } = context;
  const { request } = input;
  // Each step gets the services of the step before. The first two also return sentences.
  const waitsStep = startableServices(context);
  const proxiesStep = withNewProxies(waitsStep.services, request, draft.observed);
  const requested = withDataMounts(context, proxiesStep.services)
    .map((service) => maybeOneOff(input, service))
    // The nodes may create the folders of the data that was given up.
    .map((service) => startingEmpty(service, givenUp, draft.observed));
  const originalsNode = nodeWithOriginals(context);
  const originals = originalsOn(context, originalsNode, requested);
  // A container that has copies is replaced if it can now mount the originals.
  const withOriginals = requested.map((service) => backToOriginals(view, service, originals));
  const plan = withNeededNames(context, withOriginals);
  return {
    plan,
    requested,
    takeoverConstraints: takeoverConstraints(plan, input),
    newNetworks: plan.createNetworks.map((network) => newNetwork(context, network)),
    originals,
    getsCopies: getsCopies(input, originalsNode),
    endlessWaits: { failures: waitsStep.failures, warnings: waitsStep.warnings },
    proxyWarnings: proxiesStep.warnings,
  };
}

/** The plan with its restarts. Only the containers that it replaces anyway get their volumes' names. */
function withNeededNames(context: CheckContext, services: readonly ServicePlan[]): StackPlan {
  const { draft, facts } = context;
  const spared = services.map((service) =>
    withoutMereNames(service, looseVolumesOf(service, facts.looseVolumes), draft.observed)
  );
  const plan = planWithRestarts(context, spared);
  if (facts.looseVolumes.size === 0) return plan;
  // Owners come before the services that join them.
  const replaced = new Set<string>();
  for (const planned of plan.services) {
    const losesOwner = ownerNames(planned.spec.TaskTemplate).some((name) => replaced.has(name));
    if (getsNewContainers(planned) || losesOwner) replaced.add(planned.name);
  }
  const needed = services.map((service, i) => replaced.has(service.name) ? service : spared[i]!);
  return planWithRestarts(context, needed);
}

function planWithRestarts(context: CheckContext, services: ServicePlan[]): StackPlan {
  const { view, input: { stack, request }, draft, facts } = context;
  return withRestarts(
    { ...draft.plan, services: withResumedUpdates(view, stack, services) },
    (service) => repeatReason(stack, request, service),
    facts.replacedPaths,
  );
}

/** The plan as it is carried out: a service that has left the file is removed only with `Prune`. */
export function appliedPlan(plan: StackPlan, request: DeployRequest): StackPlan {
  return { ...plan, gone: request.Prune ? plan.gone : [] };
}

/**
 * All services of the plan. For `fleet compose up`, which sets `Selection.Start`, a service whose
 * wait for a dependency can never end is planned as stopped, and `failures` says why.
 */
function startableServices(
  { input: { request }, draft, facts }: CheckContext,
): { services: readonly ServicePlan[]; failures: string[]; warnings: string[] } {
  if (!request.Selection?.Start || request.Takeover) {
    return { services: facts.services, failures: [], warnings: [] };
  }
  return withoutEndlessWaits(facts.services, facts.withoutHealthCheck, draft.observed);
}

/**
 * Names the volumes that the file leaves unnamed. In a takeover, the volumes of Compose's
 * containers win over those that the stack has recorded.
 */
function withDataMounts(context: CheckContext, services: readonly ServicePlan[]): ServicePlan[] {
  const { view, input: { stack, request }, draft, facts } = context;
  const takenOver = Object.entries(request.Takeover?.Volumes ?? {})
    .flatMap(([service, volumes]) => volumeEntries(service, volumes));
  return withData(view, services, {
    observed: draft.observed,
    fromFiles: request.Folder !== undefined,
    imagePaths: facts.imageVolumes,
    inUse: facts.looseVolumes,
    renewal: draft.renewal,
    data: [...takenOver, ...dataOf(view, stack)],
    declared: draft.plan.services.map(({ spec }) => spec),
  });
}

/** For `fleet compose run`, a one-off container takes the place of its service. */
function maybeOneOff({ stack, request, parsed }: PlanInput, service: ServicePlan): ServicePlan {
  return request.Run ? oneOffPlan(stack, service, request.Run, parsed.file) : service;
}

/**
 * A cancelled deployment has paused its updates. Writing such a service unchanged continues them.
 */
function withResumedUpdates(view: View, stack: string, services: ServicePlan[]): ServicePlan[] {
  if (currentDeployment(view, stack)?.Result !== "cancelled") return services;
  const changes = [{ field: "update", before: "", after: "continues", replaces: false }];
  return services.map((planned) => {
    if (planned.step !== "none") return planned;
    const service = view.get("service", planned.current!.ID);
    return service && isPaused(service) ? { ...planned, step: "update", changes } : planned;
  });
}

/** The spec of a network that the deployment creates, with the subnet that it had under Compose. */
function newNetwork(
  { view, input, facts }: CheckContext,
  network: NetworkRequest,
): ReturnType<typeof keepingSubnet> {
  const { stack, request, person, nodeId } = input;
  // A network that stands for a network of this node's engine must name the node.
  const isOnThisNode = network.Driver === EXTERNAL_DRIVER &&
    input.localNetworks.includes(network.Options?.["name"] ?? "");
  const located = isOnThisNode
    ? { ...network, Options: { node: nodeId, ...network.Options } }
    : network;
  return keepingSubnet(view, specOf(located as Parameters<typeof specOf>[0]), {
    stack,
    nodeId,
    takeover: request.Takeover,
    freed: facts.freedSubnets,
    isAdministrator: !person || person.role === "administrator",
  });
}

/**
 * The constraints that tie new services to this node during a takeover, by the name of the service.
 * Their data is here, and another node can have a volume or folder of the same name.
 */
function takeoverConstraints(
  plan: StackPlan,
  { request, nodeId }: PlanInput,
): Map<string, string> {
  const constraint = `node.id==${nodeId}`;
  const isTakenOver = (name: string) =>
    request.Takeover?.Containers.some(({ Service }) => Service === name);
  const constrained = plan.services.filter(({ name, step, spec }) =>
    step === "create" && needsConstraint(spec, constraint) && isTakenOver(name)
  );
  return new Map(constrained.map(({ name }) => [name, constraint]));
}

/**
 * Whether the takeover must tie the service to this node. It must if the service writes to a volume
 * or folder, or if it has one replica and no constraints of its own.
 */
function needsConstraint(spec: ServiceSpec, constraint: string): boolean {
  const constraints = spec.TaskTemplate?.Placement?.Constraints ?? [];
  if (!spec.Mode?.Replicated || constraints.includes(constraint)) return false;
  if (commonMounts(spec.TaskTemplate).some(({ writes }) => writes)) return true;
  return hasOneReplica(spec) && constraints.length === 0;
}
