import { FleetError } from "../../base/errors.ts";
import { type Network, withoutLength } from "../../model/networks/network.ts";
import type { TaskSpec } from "../../model/services/service_spec.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import type { ControlContext } from "./context.ts";
import type { ControlArgs } from "./methods.ts";

/**
 * Called when a container that a user attached to a network has stopped. The container's name no
 * longer resolves. Its address is released, unless the user chose the address or the engine may
 * restart the container by itself.
 *
 * The container's task stays until the container is removed, so that the node keeps the network.
 * The network is still needed, because the engine's record of the stopped container refers to the
 * network and its name server.
 * @throws FleetError forbidden if the container belongs to another node
 */
export function stopContainer(
  { tx }: ControlContext,
  args: ControlArgs<"network.container-stopped">,
): null {
  const task = attachment(tx, args);
  if (!task || task.Spec.NetworkAttachmentSpec.Idle) return null;
  const { NetworkAttachmentSpec: spec } = task.Spec;
  const [place] = task.NetworksAttachments ?? [];
  const { Err: _, ...Status } = task.Status;
  const keeps = args.keepAddress || spec.Fixed || !place?.Addresses;
  const { Addresses = [], MAC: _mac, ...without } = place ?? { NetworkID: "" };
  tx.update("task", {
    ...task,
    Status,
    Spec: {
      ...task.Spec,
      NetworkAttachmentSpec: {
        ...spec,
        Idle: true,
        ...(keeps ? {} : { LastAddress: withoutLength(Addresses[0] ?? "") }),
      },
    },
    ...(keeps ? {} : { NetworksAttachments: [without] }),
  });
  return null;
}

/**
 * Called when a stopped container starts again. If it has no address, the allocator assigns one.
 * @throws FleetError forbidden if the container belongs to another node
 */
export function startContainer(
  { tx }: ControlContext,
  args: ControlArgs<"network.container-started">,
): null {
  const task = attachment(tx, args);
  if (!task?.Spec.NetworkAttachmentSpec.Idle) return null;
  const { Idle: _, ...spec } = task.Spec.NetworkAttachmentSpec;
  tx.update("task", { ...task, Spec: { ...task.Spec, NetworkAttachmentSpec: spec } });
  return null;
}

type Place = Task & {
  readonly Spec: { readonly NetworkAttachmentSpec: NonNullable<TaskSpec["NetworkAttachmentSpec"]> };
};

/** @throws FleetError forbidden */
function attachment(
  view: View,
  { taskId, nodeId }: { readonly taskId: string; readonly nodeId: string },
): Place | undefined {
  const task = view.get("task", taskId);
  if (!task?.Spec.NetworkAttachmentSpec || isTerminal(task.Status.State)) return undefined;
  if (task.NodeID !== nodeId) {
    throw new FleetError("forbidden", `attachment ${taskId} is another node's`);
  }
  return task as Place;
}

/**
 * Returns the ids of the tasks that attach stopped containers to this network. These tasks are
 * removed together with the network.
 */
export function idlePlaces(view: View, { ID }: Network): string[] {
  return [...view.all("task")].filter(({ Spec, NetworksAttachments }) =>
    Spec.NetworkAttachmentSpec?.Idle &&
    NetworksAttachments?.some(({ NetworkID }) => NetworkID === ID)
  ).map((task) => task.ID).sort();
}
