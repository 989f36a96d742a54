import { dataNote } from "../data/waits/data_flaws.ts";
import { isStranded } from "../orchestrator/stranded.ts";
import { restartWait } from "../../model/tasks/restart_wait.ts";
import { type NetworkAttachment, type Task, waitOf } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { networkJson } from "./network.ts";
import { taskSpecJson } from "./task_spec.ts";
import { shownDesiredState } from "../../model/containers/kept_containers.ts";
import { joinedNetworks } from "../../model/ports/mesh_attachment.ts";
import { originalsOn } from "../../model/project_files/originals.ts";
import { isPausedAtEngine } from "../../model/containers/paused.ts";

/** The template of the task. Docker only names the runtime when it is not the default. */
function specJson({ Spec }: Task): Record<string, unknown> {
  const { Runtime, ...spec } = taskSpecJson(Spec);
  return Runtime === "container" ? spec : { ...spec, Runtime };
}

/**
 * Sorts the ingress network first, as Docker Swarm does in its API. Stored tasks list the ingress
 * network last, because a task's first network becomes its container's network mode.
 */
function meshFirst(view: View, attachments: readonly NetworkAttachment[]) {
  const isMesh = ({ NetworkID }: NetworkAttachment) =>
    Number(view.get("network", NetworkID)?.Spec.Ingress ?? false);
  return attachments.toSorted((a, b) => isMesh(b) - isMesh(a));
}

/** Whether a member runs on, although the leader is about to replace it. */
function hasLostOwner(view: View, task: Task): boolean {
  const service = task.Joins && view.get("service", task.ServiceID ?? "");
  return !!service && task.Status.State === "running" && isStranded(view, service, task);
}

/** A task as Docker's API shows it. */
export function taskJson(view: View, task: Task): Record<string, unknown> {
  const wait = restartWait(task);
  const note = task.Status.Err === undefined ? dataNote(view, task) : undefined;
  const { AppliedAt: _, Fault, RevivedAt: __, HookOutput, ContainerStatus: container, ...status } =
    task.Status;
  const InPlace = originalsOn(task.NodeID, task).map(({ Target }) => Target);
  return {
    ID: task.ID,
    Version: task.Version,
    CreatedAt: task.CreatedAt,
    UpdatedAt: task.UpdatedAt,
    ...(task.Name ? { Name: task.Name } : {}),
    Labels: task.Labels ?? {},
    Spec: specJson(task),
    ...(task.ServiceID ? { ServiceID: task.ServiceID } : {}),
    ...(task.Slot === undefined ? {} : { Slot: task.Slot }),
    ...(task.NodeID ? { NodeID: task.NodeID } : {}),
    Status: {
      ...status,
      ...(wait === undefined ? {} : { Message: wait }),
      ...(note === undefined ? {} : { Err: note }),
      ...(container
        ? {
          ContainerStatus: {
            ContainerID: container.ContainerID ?? "",
            PID: container.PID ?? 0,
            ExitCode: container.ExitCode ?? 0,
          },
        }
        : {}),
      PortStatus: status.PortStatus ?? {},
    },
    DesiredState: shownDesiredState(view, task),
    ...(task.CreateOnly && { CreateOnly: true }),
    ...(isPausedAtEngine(task) && { Paused: true }),
    ...(hasLostOwner(view, task) && { Stranded: true }),
    ...(InPlace.length > 0 && { InPlace }),
    ...(Fault?.Hook ? { HookError: Fault.Hook } : {}),
    ...(HookOutput ? { HookOutput } : {}),
    ...(wait === undefined ? {} : { RestartsAt: task.NotBefore }),
    ...((task.Wait || task.Status.Fault) && waitOf(task) ? { Wait: waitOf(task)! } : {}),
    ...(task.NetworksAttachments
      ? {
        NetworksAttachments: meshFirst(view, joinedNetworks(task)).map(
          ({ NetworkID, Addresses }) => {
            const network = view.get("network", NetworkID);
            return {
              Network: network ? networkJson(network) : { ID: NetworkID },
              ...(Addresses ? { Addresses } : {}),
            };
          },
        ),
      }
      : {}),
    ...(task.GenericResources ? { GenericResources: task.GenericResources } : {}),
    ...(task.JobIteration ? { JobIteration: task.JobIteration } : {}),
    Volumes: null,
  };
}
