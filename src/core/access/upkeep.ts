import { withPlainVolumes } from "../../model/data/plain_volumes.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { isSameSpec } from "../../model/services/significant_spec.ts";
import { STOPPED } from "../../model/services/stopped.ts";
import { serviceSpecJson } from "../projection/service.ts";

/** Whether an update only restarts or scales a service. */
export function isUpkeep(before: ServiceSpec, after: ServiceSpec): boolean {
  return isSameSpec(withoutUpkeep(before), withoutUpkeep(after));
}

/**
 * Returns a service's spec without the fields that change when the service is restarted or scaled.
 * Also fills in default values, so that a stored spec compares equal to one that a client has read
 * (with defaults) and sent back.
 */
function withoutUpkeep(given: ServiceSpec): ServiceSpec {
  const { Backoff: _, Mode, ...spec } = serviceSpecJson(withPlainVolumes(given, [])) as ServiceSpec;
  const { [STOPPED]: __, ...Labels } = spec.Labels ?? {};
  const { ForceUpdate: ___, Placement, ...task } = spec.TaskTemplate ?? {};
  const { Platforms: ____, ...placement } = Placement ?? {};
  return {
    ...spec,
    Labels,
    TaskTemplate: { ...task, Placement: placement },
    ...(Mode?.Replicated ? {} : Mode ? { Mode } : {}),
  };
}
