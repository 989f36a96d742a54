/** Computes the service update with which an operation stops, starts or restarts one service. */
import { keepsContainers } from "@/src/model/containers/kept_containers.ts";
import { restartedSpec, restartOrder } from "@/src/model/services/restart.ts";
import type { UpdateOrder } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { isStopped, stoppedSpec, withStop } from "@/src/model/services/stopped.ts";
import { isStop, type Operation, type Target } from "./operation.model.ts";
import { withFiles } from "../project_files/model/service_files.ts";

/**
 * Returns the service's new spec. `order` says whether an old task stops before its successor
 * starts, and is absent if no task is replaced.
 * @param target can name a node to which the service moves, and new secrets and configs
 * @throws FleetError invalid for a service in one of Swarm's job modes
 */
export function updateFor(
  operation: Pick<Operation, "Kind" | "AsCompose" | "StartsFirst">,
  target: Pick<Target, "NodeID" | "Files">,
  current: ServiceSpec,
): { readonly spec: ServiceSpec; readonly order?: UpdateOrder } {
  // A service that was scaled to 0 must be marked as stopped too, or the next deployment would
  // start it.
  if (isStop(operation)) return { spec: stoppedSpec(current) ?? withStop(current) };

  const restarted = restartedSpec(current, target.NodeID);
  const spec = target.Files ? withFiles(restarted, target.Files) : restarted;
  const isPlainStart = isStopped(current) && target.NodeID === undefined;
  if (isPlainStart) return { spec };

  // A start, and a restart as under Docker Compose, never run two tasks of a replica at once.
  const isInPlace = operation.Kind === "start" || (operation.AsCompose && keepsContainers(current));
  const wantsOverlap = operation.StartsFirst || current.UpdateConfig?.Order === "start-first";
  // `restartOrder` still says `stop-first` where two tasks would clash, as at a port of the host.
  return { spec, order: wantsOverlap && !isInPlace ? restartOrder(current) : "stop-first" };
}
