/**
 * The changes to a spec that `fleet stop` and `fleet start` make. A stopped service has a label. A
 * replicated service also has 0 replicas, and its label has the number to restore.
 */
import { FleetError } from "../../base/errors.ts";
import { hasSchedule, isCronjob } from "./schedule_labels.ts";
import type { ServiceSpec } from "./service_spec.ts";
import { keepScaled } from "./scaling.ts";
import { isJobMode, modeOf } from "./service.ts";

/** Label that records a stopped service's replica count, for `fleet start` to restore. */
export const STOPPED = "fleet.stopped.replicas";

/** The label's value in the modes that have no replica count. Undefined for a replicated service. */
function markOf(spec: ServiceSpec): string | undefined {
  if (isJobMode(modeOf(spec))) return "job";
  return spec.Mode?.Global ? "global" : undefined;
}

/** Whether a user has stopped the service, and has not scaled it up since. */
export function isStopped(spec: ServiceSpec): boolean {
  const label = spec.Labels?.[STOPPED];
  if (label === undefined) return false;
  return label === markOf(spec) || spec.Mode?.Replicated?.Replicas === 0;
}

/** A job without a schedule runs once, so a start could not undo its stop. */
export const canBeStopped = (spec: ServiceSpec): boolean =>
  !isJobMode(modeOf(spec)) || hasSchedule(spec);

/**
 * Returns the spec changed so that the service stops, or undefined if there is nothing to stop.
 * @throws FleetError invalid for a job without a schedule
 */
export function stoppedSpec(spec: ServiceSpec): ServiceSpec | undefined {
  if (!canBeStopped(spec)) {
    throw new FleetError(
      "invalid",
      `${spec.Name} is a job, which cannot be stopped: use "fleet service rm ${spec.Name}"`,
    );
  }
  return hasNothingToStop(spec) ? undefined : withStop(spec);
}

function hasNothingToStop(spec: ServiceSpec): boolean {
  // A swarm-cronjob service can have 0 replicas between its runs.
  if (isCronjob(spec) || markOf(spec)) return isStopped(spec);
  return spec.Mode?.Replicated?.Replicas === 0;
}

/** Marks a service as stopped, even if it has no replicas anyway. */
export function withStop(spec: ServiceSpec): ServiceSpec {
  if (isStopped(spec)) return spec;
  const mark = markOf(spec);
  if (mark) return { ...spec, Labels: { ...spec.Labels, [STOPPED]: mark } };
  const replicas = spec.Mode?.Replicated?.Replicas;
  return {
    ...spec,
    // With a swarm-cronjob schedule, each run sets the replica count itself, so there is no count
    // to restore.
    Labels: { ...spec.Labels, [STOPPED]: isCronjob(spec) ? "0" : String(replicas ?? 1) },
    Mode: { Replicated: { Replicas: 0 } },
  };
}

/** The spec with its replicas restored, or undefined when it was not stopped. */
export function resumedSpec(spec: ServiceSpec): ServiceSpec | undefined {
  const { [STOPPED]: before, ...Labels } = spec.Labels ?? {};
  if (before === undefined || !isStopped(spec)) return undefined;
  if (markOf(spec)) return { ...spec, Labels };
  return { ...spec, Labels, Mode: { Replicated: { Replicas: Number(before) } } };
}

/**
 * Carries a stop over to the spec of a deployment or rollback. The replicas of `next` are recorded
 * for the start.
 */
export function keepStopped(next: ServiceSpec, current: ServiceSpec): ServiceSpec {
  if (!isStopped(current) || !canBeStopped(next)) return next;
  const running = resumedSpec(current)!;
  return withStop(keepScaled(next, running));
}

/** The spec after a rollback to `previous`, which neither stops nor starts the service. */
export function rolledBack(previous: ServiceSpec, current: ServiceSpec): ServiceSpec {
  const running = resumedSpec(previous) ?? previous;
  return keepStopped(keepScaled(running, current), current);
}

/** Whether the service is stopped, or scaled to 0. */
export const wantsNoTasks = (spec: ServiceSpec): boolean =>
  spec.Mode?.Replicated?.Replicas === 0 || isStopped(spec);

/** Tells a person why a deployment or rollback starts no task. */
export function stopWarnings(spec: ServiceSpec): string[] {
  return isStopped(spec) ? [`${spec.Name} stays stopped until: fleet start ${spec.Name}`] : [];
}
