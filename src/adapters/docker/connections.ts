/** Connects a container to the networks of its task. */
import { messageOf } from "../../base/errors.ts";
import { withoutLength } from "../../model/networks/network.ts";
import { sharingOf } from "../../model/services/sharing.ts";
import type { Task } from "../../model/tasks/task.ts";
import { type ContainerEndpoint, endpointSettings } from "./container_networks.ts";
import { type EngineApi, engineCall, engineGet } from "./engine.ts";
import type { Inspection } from "./inspection.ts";

const pathOf = ({ network }: ContainerEndpoint): string =>
  `/networks/${encodeURIComponent(network)}`;

/** The engine lets a member of another container's network join one, and then never starts it. */
export const joinsNetwork = ({ Spec }: Task): boolean =>
  sharingOf(Spec.ContainerSpec).some(({ key }) => key === "network_mode");

export async function connect(
  engine: EngineApi,
  Container: string,
  endpoints: readonly ContainerEndpoint[],
): Promise<void> {
  for (const endpoint of endpoints) {
    const body = { Container, EndpointConfig: endpointSettings(endpoint) };
    await engineCall(engine, "POST", `${pathOf(endpoint)}/connect`, { body });
  }
}

export async function disconnect(
  engine: EngineApi,
  Container: string,
  endpoint: ContainerEndpoint,
): Promise<void> {
  const body = { Container, Force: true };
  await engineCall(engine, "POST", `${pathOf(endpoint)}/disconnect`, { body });
}

/**
 * Networks can be missing if the agent or the engine has ended while the container was created. The
 * engine would then join the first network by itself, at an address of its own choice.
 */
export function connectMissing(
  engine: EngineApi,
  task: Task,
  { Id, NetworkSettings: { Networks } }: Inspection,
  endpoints: readonly ContainerEndpoint[],
): Promise<void> {
  const missing = endpoints.filter(({ network, address }, i) =>
    !Networks?.[network] && (i > 0 || address)
  );
  return connect(engine, Id, joinsNetwork(task) ? [] : missing);
}

/** @throws Error if a started container has another address than that to which its names lead */
export function checkAddresses(task: Task, { NetworkSettings: { Networks } }: Inspection): void {
  for (const { Name = "", Addresses, OnNode } of task.NetworksAttachments ?? []) {
    const [wanted, real] = [withoutLength(Addresses?.[0] ?? ""), Networks?.[Name]?.IPAddress];
    if (OnNode || !wanted || !real || real === wanted) continue;
    throw new Error(
      `the engine has given the container ${real} instead of ${wanted} on ${Name}, so it needs a new one`,
    );
  }
}

/**
 * `docker network prune` removes a network that has only stopped containers. The node creates it
 * again, but the engine would look for the old id.
 */
export async function reconnect(
  engine: EngineApi,
  { Id: Container, NetworkSettings: { Networks } }: Inspection,
  endpoints: readonly ContainerEndpoint[],
  signal: AbortSignal,
): Promise<void> {
  for (const endpoint of endpoints) {
    const known = Networks?.[endpoint.network];
    if (known) {
      const { Id } = await engineGet<{ Id: string }>(engine, pathOf(endpoint), signal);
      if (!known.NetworkID || known.NetworkID === Id) continue;
      await disconnect(engine, Container, endpoint);
    }
    await connect(engine, Container, [endpoint]);
  }
}

/** How long a start waits for a pruned network, which the node's next audit creates again. */
export const PRUNED_MS = 30_000;

/** Whether the engine lacks one of the task's overlay networks. A failure would move the task. */
export const isPruned = ({ NetworksAttachments = [] }: Task, error: unknown): boolean =>
  NetworksAttachments.some(({ Name, OnNode }) =>
    !OnNode && messageOf(error).includes(`network ${Name} not found`)
  );
