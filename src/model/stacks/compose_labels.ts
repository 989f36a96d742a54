/**
 * The labels and names of stacks that follow Docker Compose's rules or were taken over from
 * Compose.
 */

type Labels = Readonly<Record<string, string>>;

/** Service label: `compose` if the service's file was read by the rules of Docker Compose. */
export const RULES_LABEL = "io.fleet.rules";
/**
 * Service label: the number of services in the stack, after the deployment that created this one.
 */
export const STACK_SIZE_LABEL = "io.fleet.stack-size";
/**
 * Service label: the file says `endpoint_mode: vip`, which Docker's spec cannot tell from the
 * default.
 */
export const BALANCED_LABEL = "io.fleet.balanced";
/** Volume label: the compose file gives the volume no name, so fleet has chosen it. */
export const UNNAMED_LABEL = "io.fleet.unnamed";

/** On such a volume, the volumes that other replicas keep in its place: JSON, by replica. */
export const REPLICAS_LABEL = "io.fleet.replicas";
/** Volume label: from Engine 23 on, `docker volume prune` removes only the volumes that have it. */
export const ANONYMOUS_LABEL = "com.docker.volume.anonymous";
/** Config label: the stack whose takeover from Docker Compose the config records. */
export const TAKEOVER_LABEL = "io.fleet.takeover";
/** Container label: the `container_name` of the service. */
export const CONTAINER_NAME_LABEL = "io.fleet.container-name";

export const PROJECT_LABEL = "com.docker.compose.project";
export const SERVICE_LABEL = "com.docker.compose.service";

export const followsCompose = (labels: Labels | undefined): boolean =>
  labels?.[RULES_LABEL] === "compose";

/**
 * The labels by which programs such as Mailcow find a project's containers. Compose itself needs
 * more of its labels, so it leaves these containers alone.
 */
export function projectLabels(service: string, labels: Labels | undefined): Labels {
  const stack = labels?.["com.docker.stack.namespace"];
  if (stack === undefined || !followsCompose(labels)) return {};
  return { [PROJECT_LABEL]: stack, [SERVICE_LABEL]: service.slice(stack.length + 1) };
}

/**
 * The service of a container that Docker Compose has created. Images that Compose builds have the
 * labels of project and service too, so these alone prove nothing.
 */
export function composeServiceOf(labels: Labels | null | undefined): string | undefined {
  const isFromCompose = labels?.["com.docker.compose.oneoff"] !== undefined &&
    labels["com.docker.swarm.task.id"] === undefined;
  return isFromCompose ? labels[SERVICE_LABEL] : undefined;
}

/** The cluster's name for a service of a compose file. Dots separate the parts of a task's name. */
export const stackService = (stack: string, key: string): string =>
  `${stack}_${key.replaceAll(".", "-")}`;

/** The name that Compose gives a replica's container, such as `shop-db-1`. */
export function replicaName(
  service: string,
  labels: Labels | undefined,
  slot: number | undefined,
): string | undefined {
  const { [PROJECT_LABEL]: project, [SERVICE_LABEL]: key } = projectLabels(service, labels);
  return project && slot ? `${project}-${key}-${slot}` : undefined;
}
