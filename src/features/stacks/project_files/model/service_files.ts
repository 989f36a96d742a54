/** The secrets and configs that a restart gives a service in place of its present ones. */
import type { ConfigReference, SecretReference } from "@/src/model/containers/container_spec.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";

/** The secrets and configs with which a service restarts, after the person has edited files. */
export interface ServiceFiles {
  readonly Name: string;
  readonly Secrets: readonly SecretReference[];
  readonly Configs: readonly ConfigReference[];
  /** What has changed: a mount's path in the container, or a name such as `config shop_app`. */
  readonly Edited: readonly string[];
}

export function withFiles(
  spec: ServiceSpec,
  { Secrets, Configs }: Pick<ServiceFiles, "Secrets" | "Configs">,
): ServiceSpec {
  const task = spec.TaskTemplate;
  const ContainerSpec = { ...task?.ContainerSpec, Secrets, Configs };
  return { ...spec, TaskTemplate: { ...task, ContainerSpec } };
}

export interface FilesAnswer {
  readonly Services: readonly ServiceFiles[];
  /**
   * The secrets and configs that the restart leaves as they are, although they differ from their
   * files. Somebody has replaced them since the last deployment, so the files may be older.
   */
  readonly Unsent: readonly string[];
  readonly Warnings?: readonly string[];
}
