import { FleetError } from "../../base/errors.ts";
import { rememberAddresses } from "./former_addresses.ts";
import { timeText } from "../../model/meta.ts";
import { workingSchedule } from "../../model/services/schedule.ts";
import {
  forced,
  isJobMode,
  isMeshed,
  isPaused,
  isProxied,
  isRollingOut,
  modeOf,
  type Service,
  type UpdateOrder,
} from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { isSameSpec, makesSameTasks } from "../../model/services/significant_spec.ts";
import type { ControlContext } from "./context.ts";
import { makeRoom, settleFeatures } from "./feature.ts";
import { checkPublishedPorts, endpointWithPorts } from "./published_ports.ts";
import { withCheckedDomains } from "../../model/access/checked_labels.ts";
import { keepsPresentValue, withPresentSecrets } from "../../model/files/replaced_secrets.ts";
import { replayedSpec } from "../../model/domains/replayed_spec.ts";
import { isStopped, rolledBack, withStop } from "../../model/services/stopped.ts";
import { checkNetworkSettings } from "./network_settings.ts";
import { keepsContainers } from "../../model/containers/kept_containers.ts";

type SpecContext = Pick<ControlContext, "tx" | "nowMs" | "trace" | "newId">;

/**
 * Stores a validated spec, and keeps the previous spec for a rollback.
 *
 * A change that does not affect the tasks (a replica count, a label) leaves an unfinished update
 * alone: a running update keeps its failure count, and a paused update stays paused. Users resume a
 * paused update by changing the tasks, or by submitting the service with no change at all.
 *
 * While an update is paused, the service's current spec is known to be bad. It is therefore not
 * saved as the rollback target. A stop, a start and a restart leave the target alone.
 * @param order overrides the service's update order (start-first or stop-first) for this update
 * @returns warnings about the service's domains
 */
export function storeNewSpec(
  { tx, nowMs, trace, newId }: SpecContext,
  service: Service,
  spec: ServiceSpec,
  order?: UpdateOrder,
): readonly string[] {
  const { UpdateStatus: _, Trace: __, Domains: ___, RestartsFrom: ____, ...rest } = service;
  const { stored, warnings } = settleFeatures(
    { tx, newId },
    withCheckedDomains(spec, service),
    service.ID,
  );
  rememberAddresses(tx, service, spec);
  const next: Service = {
    ...rest,
    Spec: spec,
    Endpoint: { ...service.Endpoint, ...endpointWithPorts(tx, spec, service) },
    ...stored,
    ...restartsField(service, spec, order),
    ...(trace === undefined ? {} : { Trace: trace }),
  };
  // The proxy reaches tasks over the mesh's network. When a service gets its first domain, its
  // tasks must be replaced to join that network.
  const joinsMesh = isRollingOut(service) && (isMeshed(next) && !isMeshed(service) ||
    isProxied(next) && !isProxied(service) &&
      [...tx.tasksOfService(service.ID)].some(({ Publishing }) => Publishing?.Via));
  const isSame = leavesRollout(service, spec);
  if (isSame && !joinsMesh) {
    tx.update("service", { ...next, UpdateStatus: service.UpdateStatus! });
    return warnings;
  }
  const resumed = isPaused(service) && makesSameTasks(service.Spec, spec);
  const isBad = isPaused(service) && !service.UpdateStatus?.IsRestart;
  const rollsBack = spec.UpdateConfig?.FailureAction === "rollback";
  const isRestart = order !== undefined && isSameSpec(forced(service.Spec), spec) ||
    resumed && !isBad;
  const IsRestart = isRestart && (rollsBack || !isBad);
  const isUpkeep = isRestart || onlyStopsOrStarts(service.Spec, spec);
  const keepsTarget = resumed ||
    (isBad || isSame || isUpkeep) && service.PreviousSpec !== undefined;
  tx.update("service", {
    ...next,
    ...(keepsTarget ? {} : {
      PreviousSpec: service.Spec,
      PreviousSpecVersion: service.SpecVersion ?? { Index: 0 },
    }),
    SpecVersion: nextSpecVersion(service),
    ...(order === undefined && !resumed ? {} : {
      UpdateStatus: {
        State: "updating",
        StartedAt: timeText(nowMs),
        Message: "update in progress",
        ...(order === undefined ? {} : { Order: order }),
        ...(IsRestart && { IsRestart }),
      },
    }),
    ...(isJobMode(modeOf(spec)) && startsRun(service.Spec, spec)
      ? {
        JobStatus: {
          JobIteration: { Index: (service.JobStatus?.JobIteration.Index ?? 0) + 1 },
          LastExecution: timeText(nowMs),
        },
      }
      : {}),
  });
  return warnings;
}

const onlyStopsOrStarts = (before: ServiceSpec, spec: ServiceSpec): boolean =>
  isStopped(before) !== isStopped(spec) && isSameSpec(withStop(before), withStop(spec));

const forcings = ({ TaskTemplate }: ServiceSpec): number => TaskTemplate?.ForceUpdate ?? 0;

/** A forced update that asks to stop first is a restart. Any other one asks for new containers. */
export function restartsField(
  { Spec: before, RestartsFrom }: Service,
  spec: ServiceSpec,
  order: UpdateOrder | undefined,
): Pick<Service, "RestartsFrom"> {
  if (forcings(before) === forcings(spec)) {
    return RestartsFrom === undefined ? {} : { RestartsFrom };
  }
  const isRestart = order === "stop-first" && keepsContainers(spec);
  return isRestart ? { RestartsFrom: Math.min(RestartsFrom ?? Infinity, forcings(before)) } : {};
}

/**
 * True if the update starts a new run of the job. If either the old or the new spec has a schedule,
 * only a forced update starts a run. A stopped job starts none.
 */
function startsRun(before: ServiceSpec, spec: ServiceSpec): boolean {
  if (isStopped(spec)) return false;
  return forcings(before) !== forcings(spec) || !(workingSchedule(spec) ?? workingSchedule(before));
}

/** Whether storing `spec` leaves the state of an unfinished rollout untouched. */
export function leavesRollout(service: Service, spec: ServiceSpec): boolean {
  if (!makesSameTasks(service.Spec, spec)) return false;
  return isRollingOut(service) || (isPaused(service) && !isSameSpec(service.Spec, spec));
}

/**
 * Swaps the spec with the previous one, so that a second manual rollback undoes the first.
 * @returns warnings about the service's domains and secrets
 * @throws FleetError invalid if there is no previous spec, or if one of its ports is taken
 */
export function rollBackService(
  { tx, nowMs, trace, newId }: SpecContext,
  service: Service,
): readonly string[] {
  if (!service.PreviousSpec) {
    throw new FleetError("invalid", `service ${service.ID} does not have a previous spec`);
  }
  makeRoom({ tx }, service.PreviousSpec, service.ID);
  // Another service may have taken a port of the previous spec meanwhile.
  checkPublishedPorts(tx, service.PreviousSpec, service.ID);
  checkNetworkSettings(tx, service.PreviousSpec, service.ID);
  const { Trace: _, Domains: __, ...rest } = service;
  const secrets = withPresentSecrets(tx, service.PreviousSpec, service.Spec);
  const previous = replayedSpec(tx, secrets.spec);
  const { stored, warnings } = settleFeatures(
    { tx, newId },
    withCheckedDomains(previous, service),
    service.ID,
  );
  tx.update("service", {
    ...rest,
    ...(trace === undefined ? {} : { Trace: trace }),
    Spec: rolledBack(previous, service.Spec),
    PreviousSpec: service.Spec,
    // The rollout only counts failures of tasks with the newest spec version, so the rollback needs
    // a new version number.
    SpecVersion: nextSpecVersion(service),
    PreviousSpecVersion: service.SpecVersion ?? { Index: 0 },
    Endpoint: {
      ...service.Endpoint,
      ...endpointWithPorts(tx, service.PreviousSpec, service),
    },
    ...stored,
    // Skip this for a job: a job has no rollout, so it would stay in `rollback_started` forever.
    ...(isJobMode(modeOf(service.PreviousSpec)) ? {} : {
      UpdateStatus: {
        State: "rollback_started" as const,
        StartedAt: timeText(nowMs),
        Message: "manually requested rollback",
      },
    }),
  });
  return [...warnings, ...secrets.names.map(keepsPresentValue)];
}

export function nextSpecVersion(service: Service): { Index: number } {
  const newest = Math.max(service.SpecVersion?.Index ?? 0, service.PreviousSpecVersion?.Index ?? 0);
  return { Index: newest + 1 };
}
