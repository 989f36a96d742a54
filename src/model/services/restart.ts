/** What a restart changes in a service's spec. */
import { FleetError } from "../../base/errors.ts";
import { hasFixedAddress } from "../networks/endpoint_options.ts";
import { isPlain } from "../containers/plain.ts";
import { forced, isJobMode, modeOf, type UpdateOrder } from "./service.ts";
import type { ServiceSpec } from "./service_spec.ts";
import { resumedSpec } from "./stopped.ts";
import { writtenSources } from "../data/task_data.ts";

/** Whether a restart stops each old task first, or starts its successor first to avoid a gap. */
export function restartOrder(spec: ServiceSpec): UpdateOrder {
  // A plain container restarts as under Docker Compose.
  if (isPlain(spec)) return "stop-first";
  const { EndpointSpec, TaskTemplate, UpdateConfig } = spec;
  // Only one task per node can bind a host port.
  if (EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === "host")) return "stop-first";
  // Two tasks may write to the same data only if the service's own settings say so.
  const writesData = writtenSources(TaskTemplate).length > 0;
  if (writesData && UpdateConfig?.Order !== "start-first") return "stop-first";
  return hasFixedAddress(TaskTemplate) ? "stop-first" : "start-first";
}

/**
 * The spec that makes a service restart its tasks. A stopped service is only started.
 * @param nodeId the node to which the service moves
 * @throws FleetError invalid for a job that is not stopped
 */
export function restartedSpec(spec: ServiceSpec, nodeId?: string): ServiceSpec {
  const resumed = resumedSpec(spec);
  if (resumed && nodeId === undefined) return resumed;
  if (isJobMode(modeOf(spec))) {
    throw new FleetError(
      "invalid",
      `${spec.Name} is a job: "fleet service update --force ${spec.Name}" runs it again`,
    );
  }
  if (nodeId === undefined) return forced(spec);
  const next = forced(resumed ?? spec);
  const { Placement } = next.TaskTemplate!;
  const others = (Placement?.Constraints ?? []).filter((text) => !/^node\.id\b/.test(text));
  const Constraints = [...others, `node.id==${nodeId}`];
  return {
    ...next,
    TaskTemplate: { ...next.TaskTemplate, Placement: { ...Placement, Constraints } },
  };
}
