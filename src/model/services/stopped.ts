/**
 * The changes to a spec that `fleet stop` and `fleet start` make. A stopped service has a label
 * with the number of replicas to restore and, unless it is global, 0 replicas.
 */
import { FleetError } from "../../base/errors.ts";
import { isCronjob } from "./schedule_labels.ts";
import type { ServiceSpec } from "./service_spec.ts";
import { keepScaled } from "./scaling.ts";
import { isJobMode, modeOf } from "./service.ts";

/** Label that records a stopped service's replica count, for `fleet start` to restore. */
export const STOPPED = "fleet.stopped.replicas";
/** The label's value for a global service. */
const GLOBAL = "global";

/** Whether a user has stopped the service, and has not scaled it up since. */
export function isStopped({ Labels, Mode }: ServiceSpec): boolean {
  if (Mode?.Global) return Labels?.[STOPPED] === GLOBAL;
  return Labels?.[STOPPED] !== undefined && Mode?.Replicated?.Replicas === 0;
}

/**
 * Returns the spec changed so that the service stops, or undefined if there is nothing to stop.
 * @throws FleetError invalid for a job
 */
export function stoppedSpec(spec: ServiceSpec): ServiceSpec | undefined {
  if (isJobMode(modeOf(spec))) {
    throw new FleetError(
      "invalid",
      `${spec.Name} is a job, which cannot be stopped: use "fleet service rm ${spec.Name}"`,
    );
  }
  return hasNothingToStop(spec) ? undefined : withStop(spec);
}

function hasNothingToStop(spec: ServiceSpec): boolean {
  // A global service has no replica count, and a swarm-cronjob service can have 0 between its runs.
  if (isCronjob(spec) || spec.Mode?.Global) return isStopped(spec);
  return spec.Mode?.Replicated?.Replicas === 0;
}

/** Marks a service as stopped, even if it has no replicas anyway. */
export function withStop(spec: ServiceSpec): ServiceSpec {
  if (isStopped(spec)) return spec;
  if (spec.Mode?.Global) return { ...spec, Labels: { ...spec.Labels, [STOPPED]: GLOBAL } };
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
  if (spec.Mode?.Global) return { ...spec, Labels };
  return { ...spec, Labels, Mode: { Replicated: { Replicas: Number(before) } } };
}

/**
 * Carries a stop over to the spec of a deployment or rollback. The replicas of `next` are recorded
 * for the start.
 */
export function keepStopped(next: ServiceSpec, current: ServiceSpec): ServiceSpec {
  if (!isStopped(current) || isJobMode(modeOf(next))) return next;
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
