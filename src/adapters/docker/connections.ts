/** Connects a container that does not run to the networks of its task. */
import { endpointSettings } from "./container_networks.ts";
import type { ContainerEndpoint } from "./container_networks.ts";
import { engineCall, engineGet } from "./engine.ts";
import type { EngineApi } from "./engine.ts";
import type { Inspection } from "./inspection.ts";

const pathOf = ({ network }: ContainerEndpoint): string =>
  `/networks/${encodeURIComponent(network)}`;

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

/** Networks can be missing if the agent crashed just after creating the container. */
export function connectMissing(
  engine: EngineApi,
  { Id, NetworkSettings: { Networks } }: Inspection,
  endpoints: readonly ContainerEndpoint[],
): Promise<void> {
  return connect(engine, Id, endpoints.filter(({ network }) => !Networks?.[network]));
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
      const body = { Container, Force: true };
      await engineCall(engine, "POST", `${pathOf(endpoint)}/disconnect`, { body });
    }
    await connect(engine, Container, [endpoint]);
  }
}
