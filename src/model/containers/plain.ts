/**
 * The two forms of a container. `src/core/orchestrator/DESIGN.md` says when a task changes its
 * form.
 */
import { BALANCED_LABEL, followsCompose } from "../stacks/compose_labels.ts";
import { hasFixedAddress, runsOneTask } from "../networks/endpoint_options.ts";
import { withoutLength } from "../networks/network.ts";
import { hasSourceLabel } from "../ports/port_source.ts";
import { ingressPorts, modeOf, type Service } from "../services/service.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { resumedSpec } from "../services/stopped.ts";
import type { Task } from "../tasks/task.ts";
import type { View } from "../view.ts";

const isSingleComposeReplica = (spec: ServiceSpec): boolean =>
  followsCompose(spec.Labels) && modeOf(spec) === "replicated" &&
  runsOneTask(resumedSpec(spec) ?? spec);

/**
 * Whether the spec allows plain containers. The service must follow Compose's rules and have one
 * replica. It must also have no update settings, no label that asks for balancing, and no label
 * that chooses which client address its tasks see.
 */
export function isPlain(spec: ServiceSpec): boolean {
  return isSingleComposeReplica(spec) && !spec.UpdateConfig &&
    spec.Labels?.[BALANCED_LABEL] === undefined &&
    !hasSourceLabel(spec);
}

/**
 * Whether the service's next container, in either form, can mount files straight from its project's
 * folder, instead of the copies that the cluster stores.
 */
export const mountsInPlace = (spec: ServiceSpec): boolean => isSingleComposeReplica(spec);

/** The form of the containers that a service keeps across restarts; undefined if it keeps none. */
export function formOf(view: View, serviceId: string): "plain" | "balanced" | undefined {
  const kept = [...view.tasksOfService(serviceId)].filter(({ Kept }) => Kept);
  if (kept.length === 0) return undefined;
  return kept.some(({ Plain }) => Plain) ? "plain" : "balanced";
}

/** A quick test that spares callers reading the tasks of most services, which can be thousands. */
export const mayHavePlainTasks = ({ Spec, PreviousSpec }: Service): boolean =>
  followsCompose(Spec.Labels) || followsCompose(PreviousSpec?.Labels);

/**
 * Whether this spec needs a plain container to be replaced. Such a container cannot hand its ports
 * to the routing mesh.
 */
export const outgrowsPlain = (spec: ServiceSpec): boolean =>
  !isPlain(spec) && (ingressPorts(spec).length > 0 || !followsCompose(spec.Labels));

/** Whether the task that replaces this one gets the same IP address. */
export const passesAddressOn = (task: Task): boolean => !!task.Plain || hasFixedAddress(task.Spec);

/** The task's address on a network, without its prefix length. */
export function addressOn(task: Task, networkId: string): string | undefined {
  const attachment = task.NetworksAttachments?.find(({ NetworkID }) => NetworkID === networkId);
  const cidr = attachment?.Addresses?.[0];
  return cidr && withoutLength(cidr);
}
