import type { ApiNode, ApiService, ApiTask } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import type { FlagsOf, FleetCommand } from "./fleet_command.ts";
import { addListFlags } from "./list_flags.ts";
import { filtersText } from "@/src/client/query.ts";
import { type Names, renderTasks } from "./render/tasks.ts";
import type { VerbContext } from "./verb.ts";
import { show } from "./show.ts";

/** Flags shared by `service ps`, `node ps` and `stack ps`. */
export type PsFlags = FlagsOf<typeof addPsFlags>;

export function addPsFlags<F>(command: FleetCommand<F>) {
  return addListFlags(command)
    .flag("--no-trunc", "Show ids, images and errors in full")
    .flag("--no-resolve", "Show ids instead of names of services and nodes");
}

/** Fetches the tasks that match `filters` and the user's own filter, and prints them. */
export async function printTasks(
  { client, env }: VerbContext,
  filters: Readonly<Record<string, readonly string[]>>,
  flags: PsFlags,
): Promise<void> {
  const [tasks, names] = await Promise.all([
    client.get<ApiTask[]>("/tasks", { query: { filters: filtersText(flags.filter, filters) } }),
    flags.noResolve || flags.quiet ? asIds : fetchNames(client),
  ]);
  show(env, renderTasks(tasks, names, env.now(), flags));
}

const asIds: Names = { service: (id) => id, node: (id) => id };

/**
 * Fetches the names of all services and nodes in two requests, because a table may need every name.
 */
export async function fetchNames(client: ApiClient): Promise<Names> {
  const [services, node] = await Promise.all([
    client.get<ApiService[]>("/services"),
    fetchNodeNames(client),
  ]);
  const serviceNames = new Map(services.map((service) => [service.ID, service.Spec.Name]));
  return { service: (id) => serviceNames.get(id) || id, node };
}

async function fetchNodeNames(client: ApiClient): Promise<Names["node"]> {
  const nodes = await client.get<ApiNode[]>("/nodes");
  const names = new Map(
    nodes.map((node) => [node.ID, node.Spec.Name || node.Description?.Hostname]),
  );
  return (id) => names.get(id) || id;
}
