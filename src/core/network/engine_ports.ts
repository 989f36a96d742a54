/** The ports that this node's engine publishes for plain tasks; see `src/model/ports/publishing.ts`. */
import type { PublishedPort } from "../../model/calls/session.ts";
import type { Picture } from "./picture.ts";

export interface EngineTask {
  readonly serviceId: string;
  readonly ports: readonly PublishedPort[];
  /** The address at which the container has these ports. */
  readonly address: string;
  /** The task's address on the mesh's network, if the node holds it in place of the container. */
  readonly standIn?: string;
  /** Set if the node stands in at all ports, and also for its own programs. */
  readonly isSealed?: true;
  /** Whether the task serves or drains. */
  readonly runs: boolean;
  /** Whether a safe update keeps all clients away. */
  readonly isClosed: boolean;
}

/** The node's tasks with such ports and its sealed ones in the mesh, from their assignment to their end. */
export function engineTasks(
  { networks, endpoints, services }: Picture,
  here: string,
): EngineTask[] {
  return [...endpoints.values()].flatMap((endpoint): EngineTask[] => {
    const { nodeId, serviceId = "", publishing, addresses, serving, draining = false } = endpoint;
    if (nodeId !== here || !publishing) return [];
    const onMesh = addresses.find(({ networkId }) => networks.get(networkId)?.ingress)?.address;
    const own = addresses.find(({ networkId }) => networkId === publishing.via)?.address;
    return !onMesh ? [] : [{
      serviceId,
      ports: publishing.ports,
      address: own ?? onMesh,
      ...(own && { standIn: onMesh }),
      ...(networks.get(publishing.via ?? "")?.isSealed && { isSealed: true }),
      runs: serving || draining,
      isClosed: services.get(serviceId)?.isClosed ?? false,
    }];
  });
}

export const closedPorts = (tasks: readonly EngineTask[]): PublishedPort[] =>
  tasks.flatMap(({ isClosed, ports }) => isClosed ? ports : []);

export const standIns = (tasks: readonly EngineTask[]): string[] =>
  tasks.flatMap(({ standIn }) => standIn ?? []);
