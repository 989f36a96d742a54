import { FleetError } from "../base/errors.ts";
import { isCronjob } from "./schedule_labels.ts";
import type { ServiceSpec } from "./service_spec.ts";

/** Label that records a stopped service's replica count, for `fleet restart` to restore. */
export const STOPPED = "fleet.stopped.replicas";

/** Whether a user has stopped the service, and has not scaled it up since. */
export const isStopped = ({ Labels, Mode }: ServiceSpec): boolean =>
  Labels?.[STOPPED] !== undefined && Mode?.Replicated?.Replicas === 0;

/**
 * Returns the spec changed so that the service stops, or undefined if there is nothing to stop.
 * @throws FleetError invalid for a service without a number of replicas
 */
export function stoppedSpec(spec: ServiceSpec): ServiceSpec | undefined {
  const replicas = spec.Mode?.Replicated?.Replicas;
  if (!spec.Mode?.Replicated) {
    throw new FleetError(
      "invalid",
      `${spec.Name} has no number of replicas to set to 0: use "fleet service rm ${spec.Name}"`,
    );
  }
  const isScheduled = isCronjob(spec);
  if (isScheduled ? isStopped(spec) : replicas === 0) return undefined;
  return {
    ...spec,
    // With a swarm-cronjob schedule, each run sets the replica count itself, so there is no count
    // to restore.
    Labels: { ...spec.Labels, [STOPPED]: isScheduled ? "0" : String(replicas ?? 1) },
    Mode: { Replicated: { Replicas: 0 } },
  };
}

/** The spec with its replicas restored, or undefined when it was not stopped. */
export function resumedSpec(spec: ServiceSpec): ServiceSpec | undefined {
  const { [STOPPED]: before, ...Labels } = spec.Labels ?? {};
  if (before === undefined || !isStopped(spec)) return undefined;
  return { ...spec, Labels, Mode: { Replicated: { Replicas: Number(before) } } };
}
