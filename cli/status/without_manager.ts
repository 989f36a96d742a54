/** What `fleet status` says on a worker, which knows only its own containers. */
import { parseHostPort } from "@/src/base/addresses.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";

interface Container {
  readonly Labels?: Readonly<Record<string, string>>;
}

const MAX_NAMED_APPS = 12;

/** The error for a worker, with its apps and its managers. Undefined on any other node. */
export async function explainWithoutManager(client: ApiClient): Promise<FleetError | undefined> {
  const { Swarm, Name = "this machine" } = await client.get<ApiInfo>("/info");
  if (Swarm?.ControlAvailable || !["active", "pending"].includes(Swarm?.LocalNodeState ?? "")) {
    return undefined;
  }
  const hosts = (Swarm?.RemoteManagers ?? []).map(({ Addr }) => parseHostPort(Addr, 0).host);
  const where = hosts.length > 0 ? `, at ${hosts.join(" or ")}` : "";
  const apps = appsText(await client.get<Container[]>("/containers/json"));
  return new FleetError(
    "unavailable",
    `${Name} is a worker and runs ${apps}: for all apps, run fleet status on a manager${where}`,
  );
}

function appsText(containers: readonly Container[]): string {
  const names = containers.flatMap(({ Labels = {} }) =>
    Labels["com.docker.stack.namespace"] ?? Labels["com.docker.swarm.service.name"] ?? []
  );
  const apps = [...new Set(names)].sort();
  if (apps.length === 0) return "no app";
  return apps.length > MAX_NAMED_APPS ? `${apps.length} apps` : apps.join(", ");
}
