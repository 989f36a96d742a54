/**
 * The second half of planning a deployment: completes the draft, rehearses its writes, and lists
 * the objections to them. It stores nothing and asks no node.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { DataOnNode } from "@/src/core/control/feature.ts";
import { haveToldNetworks, portAddressWarnings } from "@/src/core/control/network_settings.ts";
import type { ServicePlan, StackPlan } from "@/src/core/stack/plan/plan.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { proxyOf } from "@/src/model/domains/web_ports.ts";
import { keptSubnetOf } from "@/src/model/networks/kept_subnets.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import type { View } from "@/src/model/view.ts";
import type { FreedSubnet, Write } from "../../writes/write.model.ts";
import type { Loss } from "../../data/core/lost_data.ts";
import type { NeededMount } from "../../data/core/needed_data.ts";
import { outsideUser } from "../../data/core/own_data.ts";
import { isGivenUp, lostRefusal } from "../../request/lost_data.model.ts";
import { abandonedVersionAt } from "../../versions/core/abandoned_version.ts";
import { FirstNodes } from "../../placement/core/first_nodes.ts";
import { takenInAdvance } from "./taken_names.ts";
import type { CheckContext } from "./check_context.ts";
import { completePlan } from "./complete_plan.ts";
import { refusalsOf } from "./plan_refusals.ts";
import { warningsOf } from "./plan_warnings.ts";
import { checkSize } from "../../writes/core/rehearsal.ts";
import { type RehearsedPlan, rehearsePlan } from "./rehearse_plan.ts";
import type { StackOriginals } from "../../project_files/core/planned_originals.ts";
import { undoneWork } from "./undone_work.ts";
import { lacksMesh } from "@/src/core/orchestrator/dirty.ts";

export interface CheckedPlan {
  readonly plan: StackPlan;
  readonly writes: readonly Write[];
  /** Why the deployment cannot be made. Missing rights come first. */
  readonly refusals: readonly FleetError[];
  /** Why the command fails, although the deployment is made. */
  readonly failures: readonly string[];
  readonly warnings: readonly string[];
  /** One sentence for each newer deployment, `secret update` or `config update` that it undoes. */
  readonly undoes: readonly string[];
  /** The project's own files that each service mounts directly, and not as the cluster's copies. */
  readonly originals: StackOriginals;
  /** By service, the constraint that keeps it on this node during a takeover from Compose. */
  readonly takeoverConstraints: ReadonlyMap<string, string>;
  /** The id of the node on which the services of a new project will run together, if any. */
  readonly home: string | undefined;
  /** The subnets of nodes that are in the way, unless the nodes' reports are outdated. */
  readonly blockingSubnets: readonly FreedSubnet[];
  /** Whether some task would get no node. */
  readonly lacksNode: boolean;
  /** The volumes and folders that the services' tasks would mount. */
  readonly needs: readonly NeededMount[];
  /** The part of `needs` to which new tasks would write. */
  readonly written: readonly NeededMount[];
  /** The data that the nodes have lost, with or without the person's consent. */
  readonly lost: readonly Loss[];
  /** The part of `lost` without which the person lets the services start. */
  readonly givenUp: readonly DataOnNode[];
  /** The refusal for lost data without consent. It is the last of `refusals`. */
  readonly unconsented: FleetError | undefined;
}

/**
 * Checks a draft. A first check finds the data that nodes have lost. If the person has agreed to
 * start without any of it, a second check shows the deployment without that data.
 */
export function checkPlan(context: CheckContext): CheckedPlan {
  const { input, draft } = context;
  checkSize(input.stack, draft.whole.services.length, input.person);
  const withAllData = checkWithout(context, []);
  const givenUp = withAllData.lost.filter((loss) =>
    isGivenUp(loss, input.stack, input.request.StartEmpty)
  );
  if (givenUp.length === 0) return withAllData;
  const forbidden = givenUp.flatMap((loss) => sharedDataRefusal(context, loss) ?? []);
  const checked = checkWithout(context, givenUp);
  // The second check no longer counts the data that is given up as lost, but the answer lists it.
  return { ...checked, lost: withAllData.lost, refusals: [...forbidden, ...checked.refusals] };
}

/** Only an administrator may give up data that is also used outside the stack. */
function sharedDataRefusal({ view, input }: CheckContext, { Name }: Loss): FleetError | undefined {
  const { stack, person } = input;
  if (!person || person.role === "administrator") return undefined;
  const user = outsideUser(view, stack, Name);
  if (!user) return undefined;
  return new FleetError(
    "forbidden",
    `${user} also uses ${dataTitle(Name)}: only administrators may let ${stack} start without it`,
  );
}

/** Checks the deployment in which the services start without the data `givenUp`. */
function checkWithout(context: CheckContext, givenUp: readonly Loss[]): CheckedPlan {
  const { view, draft } = context;
  const givenUpOnNodes = givenUp.map(({ Name, nodeId }) => ({ name: Name, nodeId }));
  const completed = completePlan(context, givenUp);
  const rehearsed = rehearsePlan(context, completed, givenUpOnNodes);
  // Predicts the node on which each new service and its data will begin.
  const firstNodes = new FirstNodes(rehearsed.rehearsal.after, context.nowMs);
  // Sentences about the containers and networks whose names another stack has already.
  const takenNames = takenInAdvance(view, draft.desired, completed.plan.services);
  const refusals = refusalsOf(context, rehearsed, takenNames);
  const unconsented = lostDataRefusal(context, rehearsed.lost);
  const deadPorts = portsWithoutAddress(context, completed.plan);
  const undoes = undoneWork(context, completed.plan);
  const remarks = { takenNames, undoes, deadPorts, givenUp };
  const warnings = warningsOf(context, rehearsed, remarks, firstNodes);
  return {
    plan: withPredictions(view, rehearsed, firstNodes),
    writes: rehearsed.rehearsal.writes,
    refusals: unconsented ? [...refusals, unconsented] : refusals,
    failures: [...completed.endlessWaits.failures, ...deadPorts],
    warnings,
    undoes,
    originals: completed.originals,
    takeoverConstraints: completed.takeoverConstraints,
    home: rehearsed.home,
    blockingSubnets: blockingSubnets(rehearsed),
    lacksNode: rehearsed.unplaced.length > 0,
    needs: rehearsed.needs,
    written: rehearsed.written,
    lost: rehearsed.lost,
    givenUp: givenUpOnNodes,
    unconsented,
  };
}

function lostDataRefusal(context: CheckContext, lost: readonly Loss[]): FleetError | undefined {
  if (lost.length === 0 || lost.some((loss) => preparesRestore(context, loss))) return undefined;
  return new FleetError("conflict", lostRefusal(lost, context.input.request.Repo !== undefined));
}

/**
 * Whether this is a rollback to the version that set-aside data needs. It comes before the restore
 * of that data, and its tasks wait for it.
 */
function preparesRestore({ view, input: { stack, request } }: CheckContext, loss: Loss): boolean {
  if (request.From === undefined) return false;
  const aside = view.get("volume", loss.Name)?.Aside ?? [];
  return aside.some(({ At }) => abandonedVersionAt(view, stack, At) === request.From);
}

/** `fleet up` fails for a port at an address that no node has, as Docker Compose does. */
function portsWithoutAddress({ view, input }: CheckContext, plan: StackPlan): string[] {
  const { Selection, Takeover, Run, DryRun } = input.request;
  // Only a real `up` fails, which is a request with a `Selection`. All others get a warning.
  if (!Selection || Takeover || Run || DryRun) return [];
  // A node that has not reported its networks may have the address.
  if (!haveToldNetworks(view)) return [];
  return plan.services.flatMap(({ spec }) =>
    isStopped(spec) ? [] : portAddressWarnings(view, spec)
  );
}

/**
 * The subnets that nodes report as in use, and that clash with new networks. They are `doubted`
 * because a node's report can be outdated, so the caller asks these nodes again.
 */
function blockingSubnets({ rehearsal, newNetworks }: RehearsedPlan): FreedSubnet[] {
  return [
    ...rehearsal.clashesToRecheck,
    ...newNetworks.flatMap(({ subnetsToRecheck }) => subnetsToRecheck ?? []),
  ];
}

/**
 * Adds what only the rehearsal shows: the nodes of new data, the subnets that new networks keep
 * from Docker Compose, and whether the first domain starts the cluster's proxy.
 */
function withPredictions(view: View, rehearsed: RehearsedPlan, firstNodes: FirstNodes): StackPlan {
  const { plan, tried, rehearsal: { after } } = rehearsed;
  const startsProxy = !proxyOf(view) && proxyOf(after) !== undefined;
  const services = plan.services.map((service) => {
    // Only the changed services whose placement the rehearsal has tried get a prediction.
    if (!tried.includes(service)) return service;
    return { ...withFirstDomain(after, service), newData: firstNodes.newDataLine(service) };
  });
  const keptSubnets = new Map(plan.createNetworks.map(({ Name }) => {
    const kept = keptSubnetOf(after.byName("network", Name)?.Spec ?? {});
    return [Name, kept?.Subnet];
  }));
  return { ...plan, keptSubnets, services, startsProxy };
}

/**
 * The proxy reaches containers over the network `ingress`. When a service gets its first domain,
 * its containers without that network are replaced. This adds that to the plan, because a
 * comparison of the specs does not show it.
 * @param after the cluster as it would be after the deployment's writes
 */
function withFirstDomain(after: View, plan: ServicePlan): ServicePlan {
  const service = after.byName("service", plan.name);
  if (!service || plan.step !== "update" || plan.replaces > 0) return plan;
  const replaces = [...after.tasksOfService(service.ID)]
    .filter((task) => task.DesiredState === "running" && lacksMesh(service, task)).length;
  if (replaces === 0) return plan;
  const change = { field: "its first domain", before: "", after: "needs the network ingress" };
  return { ...plan, replaces, changes: [...plan.changes, { ...change, replaces: true }] };
}
