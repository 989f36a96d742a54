/** Collects the warnings that a person sees with the plan of a deployment. */
import type { Policy } from "../../../model/cluster/cluster.ts";
import { startFirstWarnings } from "../../../model/data/data_warnings.ts";
import { labelWarnings } from "../../../model/labels/label_warnings.ts";
import { serviceWarnings } from "../../../model/services/service_warnings.ts";
import type { DesiredStack } from "../convert/desired.ts";
import type { StackPlan } from "../plan/plan.ts";
import { stopWarnings } from "../../../model/services/stopped.ts";
import { pushWarnings } from "../plan/pushed_images.ts";
import { getsAgentSocket } from "../../../model/containers/bind_settings.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";

/**
 * The warnings about a stack's labels and data. The warning about `order: start-first` is given for
 * unchanged services too, because a new image, secret or config can still replace their tasks.
 */
export function stackWarnings(
  { networks, files }: DesiredStack,
  { services }: StackPlan,
  policy: Policy | undefined,
): string[] {
  const warnings = [
    ...networks.flatMap(({ Name, Labels }) =>
      labelWarnings("network", Labels).map((text) => `network ${Name}: ${text}`)
    ),
    ...files.flatMap(({ kind, name, entry }) =>
      labelWarnings(kind, entry.labels).map((text) => `${kind} ${name}: ${text}`)
    ),
    ...services.flatMap(({ spec, current }) => [
      ...serviceWarnings(spec, { before: current?.Spec, policy }),
      ...stopWarnings(spec),
      ...socketWarnings(spec, current?.Spec),
      ...pushWarnings(spec, current?.Spec),
      ...startFirstWarnings(spec, ["update", "rollback"]),
    ]),
  ];
  return [...new Set(warnings)];
}

/**
 * Warns when a service first gets the Docker socket. People know from Compose that the socket
 * controls one machine, and believe that `:ro` makes it harmless.
 */
function socketWarnings(spec: ServiceSpec, before: ServiceSpec | undefined): string[] {
  if (!getsAgentSocket(spec.TaskTemplate?.ContainerSpec)) return [];
  if (getsAgentSocket(before?.TaskTemplate?.ContainerSpec)) return [];
  return [
    `service ${spec.Name} mounts docker.sock: on a manager, that controls the whole cluster, also with :ro`,
  ];
}
