/** Which nodes pull an image while the app still runs, for an update, a rollback or a restore. */
import { settingsOf } from "../../../model/container_settings.ts";
import type { ServiceSpec } from "../../../model/service_spec.ts";
import { isTerminal } from "../../../model/task_state.ts";
import type { View } from "../../../model/view.ts";

interface ImagePull {
  readonly image: string;
  /** The image that the service has now. */
  readonly old: string;
  readonly auth: string;
  /** The nodes that run the service. */
  readonly nodes: readonly { readonly nodeId: string }[];
}

/** Undefined if the service is new, or keeps its image. */
export function imagePull(view: View, spec: ServiceSpec): ImagePull | undefined {
  const service = view.byName("service", spec.Name ?? "");
  const [next = {}, now] = [spec, service?.Spec].map((one) => one?.TaskTemplate?.ContainerSpec);
  const [image, old] = [next.Image ?? "", now?.Image ?? ""];
  // The task itself gets an image that has no digest, or a platform of its own.
  if (!service || image === old || !image.includes("@") || settingsOf(next).platform) return;
  const ids = [...view.tasksOfService(service.ID)].filter(({ Status }) => !isTerminal(Status.State))
    .flatMap(({ NodeID }) => NodeID ?? [])
    .filter((id) => view.get("node", id)?.Status.State !== "down");
  const auth = (next.PullOptions ?? now?.PullOptions)?.RegistryAuth ?? "";
  return { image, old, auth, nodes: [...new Set(ids)].map((nodeId) => ({ nodeId })) };
}
