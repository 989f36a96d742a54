/**
 * Says which networks a task's container joins. A task with published ports has an attachment to
 * the routing mesh's network, `ingress`, but its container joins that network only if the mesh has
 * no other way to reach it.
 */
import { isSealedTask } from "../stacks/clone.ts";
import type { NetworkAttachment, Task } from "../tasks/task.ts";

/**
 * The networks that the task's container is on. If `Publishing.Via` is set, the mesh reaches the
 * container through one of its own networks, and the mesh's network is left out. So it is for a
 * sealed task, because that network leads outside.
 */
export function joinedNetworks(task: Task): NetworkAttachment[] {
  const attachments = task.NetworksAttachments ?? [];
  const staysOffMesh = task.Publishing?.Via !== undefined || isSealedTask(task.Spec);
  return attachments.filter((attachment) => !(staysOffMesh && isOnMesh(task, attachment)));
}

/** Whether this attachment is to the mesh's network, which is the one that no spec names. */
export const isOnMesh = ({ Spec }: Task, { NetworkID }: NetworkAttachment): boolean =>
  !Spec.Networks?.some(({ Target }) => Target === NetworkID);

/**
 * Traefik takes any network of a container, unless a label names one. A file with one network needs
 * no such label under Compose, so fleet adds it to a container that is on the mesh's network too.
 */
export function traefikNetworkLabel(task: Task): Record<string, string> {
  const keys = Object.keys(task.Spec.ContainerSpec?.Labels ?? {}).filter((key) =>
    /^traefik\./i.test(key)
  );
  if (!task.Plain || keys.length === 0) return {};
  // Traefik refuses a container with labels for both providers.
  if (keys.some((key) => /^traefik\.(docker\.network$|swarm\.)/i.test(key))) return {};
  const joined = joinedNetworks(task);
  const own = joined.filter((attachment) => !isOnMesh(task, attachment));
  return own.length === 1 && joined.length > 1
    ? { "traefik.docker.network": engineName(own[0]!) }
    : {};
}

/** The name of the attachment's network on the engine. */
export const engineName = ({ OnNode, Name = "" }: NetworkAttachment): string =>
  OnNode?.Driver?.Options?.["name"] ?? Name;
