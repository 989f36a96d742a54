/**
 * Reads the state of the cluster that a deployment compares its compose file with: the stack's
 * services, the networks, and the "files", which are secrets and configs.
 */
import { inRanges } from "@/src/model/ports/port_ranges.ts";
import { accessFeatures } from "@/src/core/access/feature.ts";
import { serviceSpecJson } from "@/src/core/projection/service.ts";
import { reportedNetworks } from "@/src/core/control/node_networks.ts";
import type { ObservedService, ObservedStack } from "@/src/core/stack/plan/plan.ts";
import { isStoppedAtEngine } from "@/src/model/containers/engine_stop.ts";
import { formOf } from "@/src/model/containers/plain.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { failedForGood } from "@/src/model/tasks/task_endings.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { finishedOf } from "./finished_services.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";
import type { PlanInput } from "./plan_input.ts";
import { isRefused } from "../../verdict/core/refused_tasks.ts";

/** @param files the planned secrets and configs, whose changes reach the services that use them */
export function observe(
  view: View,
  input: PlanInput,
  files: readonly PlannedFile[],
): ObservedStack {
  const { stack, request: { Selection } } = input;
  const networks = [...view.all("network")];
  // Somebody may have stopped a container at the engine, as backup tools do with `docker stop`.
  // Only a person's `up`, which sends a `Selection`, starts it again. Git can deploy during a
  // backup.
  const startsStopped = Selection !== undefined && Selection.Start !== false;
  const keyOf = ({ kind, name }: PlannedFile): string => `${kind} ${name}`;
  return {
    services: servicesOf(view, stack).map((service) =>
      observeService(view, service, startsStopped)
    ),
    networks: new Set(networks.map(({ Spec }) => Spec.Name ?? "")),
    // The digest of an image in the cluster's own registry.
    pushed: (name, tag) =>
      accessFeatures(view).map((feature) => feature.imageDigest?.(view, name, tag, stack))
        .find(Boolean),
    engineNetworks: new Set([...reportedNetworks(view), ...input.localNetworks]),
    networkNames: new Map(networks.map(({ ID, Spec }) => [ID, Spec.Name ?? ID])),
    files: new Map(files.map((file) => [keyOf(file), file.step])),
    fileIds: new Map(files.flatMap((file) => file.current ? [[keyOf(file), file.current.ID]] : [])),
  };
}

/**
 * `ObservedService` explains the fields.
 * @param startsStopped whether the request starts containers that were stopped at their engine
 */
function observeService(view: View, service: Service, startsStopped: boolean): ObservedService {
  const { ID, Version, UpdatedAt, Spec } = service;
  const tasks = [...view.tasksOfService(ID)];
  return {
    ID,
    Version,
    UpdatedAt,
    // The spec as the API shows it, with the defaults that the API always fills in.
    Spec: serviceSpecJson(Spec, inRanges) as ServiceSpec,
    tasks: tasks.filter(({ DesiredState }) => DesiredState === "running").length,
    form: formOf(view, ID),
    hasFailed: failedForGood(Spec, tasks) !== undefined,
    isRefused: isRefused(tasks),
    mustStart: startsStopped && tasks.some(isStoppedAtEngine),
    ...finishedOf(view, service),
  };
}
