/** What `fleet status` says on a worker, which knows only its own containers. */
import { parseHostPort } from "@/src/base/addresses.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import { namesText, stepText } from "@/src/model/app_words.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import { START_WITHOUT_LEADER } from "@/src/model/cluster/tolerance.ts";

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
  const intro =
    `${Name} is a worker and runs ${apps}: for all apps, run fleet status on a manager${where}`;
  return new FleetError("unavailable", [intro, ...await stoppedLines(client)].join("\n"));
}

/** Says which tasks wait for a manager, and why. Not every account may ask for that. */
async function stoppedLines(client: ApiClient): Promise<string[]> {
  const health = await callMachine(client, undefined, MACHINE_CALLS.health, {})
    .catch(() => undefined);
  if (!health?.Waiting?.length) return [];
  const lines = [...Map.groupBy(health.Waiting, ({ Reason }) => Reason)]
    .map(([reason, tasks]) =>
      `Not running: ${namesText(tasks.map(({ Name }) => Name))}: ${reason}`
    );
  return [...lines, stepText(START_WITHOUT_LEADER)];
}

function appsText(containers: readonly Container[]): string {
  const names = containers.flatMap(({ Labels = {} }) =>
    Labels["com.docker.stack.namespace"] ?? Labels["com.docker.swarm.service.name"] ?? []
  );
  const apps = [...new Set(names)].sort();
  if (apps.length === 0) return "no app";
  return apps.length > MAX_NAMED_APPS ? `${apps.length} apps` : apps.join(", ");
}
