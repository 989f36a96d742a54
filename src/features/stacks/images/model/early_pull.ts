/**
 * Decides which nodes pull which image before an update, a rollback or a restore stops the app.
 * Pulling early keeps the pause short, and a failed pull then changes nothing.
 */
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { View } from "@/src/model/view.ts";

interface ImagePull {
  readonly image: string;
  /** The image that the service has now. */
  readonly old: string;
  /** The encoded credentials for the registry, or an empty text if there are none. */
  readonly auth: string;
  /** The nodes that run the service. */
  readonly nodes: readonly { readonly nodeId: string }[];
}

/**
 * The pull that prepares a service for `spec`. Undefined if the service is new, keeps its image, or
 * gets an image that cannot be pulled early.
 */
export function imagePull(view: View, spec: ServiceSpec): ImagePull | undefined {
  const service = view.byName("service", spec.Name ?? "");
  if (!service) return undefined;
  const next = spec.TaskTemplate?.ContainerSpec ?? {};
  const current = service.Spec.TaskTemplate?.ContainerSpec;
  const image = next.Image ?? "";
  const old = current?.Image ?? "";
  if (image === old || !canPullEarly(next)) return undefined;
  const auth = (next.PullOptions ?? current?.PullOptions)?.RegistryAuth ?? "";
  const nodes = nodesOf(view, service, (task) => !isTerminal(task.Status.State));
  return { image, old, auth, nodes };
}

/** An image without a digest, or with a platform of its own, is pulled by its task. */
function canPullEarly(container: Parameters<typeof settingsOf>[0]): boolean {
  return (container?.Image ?? "").includes("@") && !settingsOf(container).platform;
}

/**
 * The service's present image, which an undo needs again, and the nodes that run it. Undefined if
 * that image cannot be pulled early.
 */
export function heldImage(view: View, service: Service): Omit<ImagePull, "old"> | undefined {
  const container = service.Spec.TaskTemplate?.ContainerSpec ?? {};
  if (!canPullEarly(container)) return undefined;
  const image = container.Image ?? "";
  const auth = container.PullOptions?.RegistryAuth ?? "";
  const runsImage = ({ Status, Spec }: Task) =>
    Status.State === "running" && Spec.ContainerSpec?.Image === image;
  return { image, auth, nodes: nodesOf(view, service, runsImage) };
}

/** The nodes of the service's matching tasks, without the nodes that are down. */
function nodesOf(
  view: View,
  service: Service,
  matches: (task: Task) => boolean,
): ImagePull["nodes"] {
  const ids = [...view.tasksOfService(service.ID)]
    .filter(matches)
    .flatMap((task) => task.NodeID ?? [])
    .filter((id) => view.get("node", id)?.Status.State !== "down");
  return [...new Set(ids)].map((nodeId) => ({ nodeId }));
}
