import type { ListedDomain } from "../../src/features/domains/model/listed_domain.ts";
import type { PortConfig } from "../../src/model/service_spec.ts";
import type { ApiNode, ApiService, ApiTask } from "../../src/client/api_types.ts";
import type { ApiClient } from "../../src/client/client.ts";
import { ownNodeId } from "../../src/client/fleet_info.ts";
import { filtersText } from "../../src/client/query.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { portUrl } from "../../src/model/port_url.ts";
import { portAddresses } from "../../src/model/port_addresses.ts";

/** A range of ports would fill the screen. */
const MAX_PER_SERVICE = 8;

/** One line for each domain and published port of the stack. */
export async function addressLines(client: ApiClient, stack: string): Promise<string[]> {
  const query = { filters: filtersText([], stackFilter(stack)) };
  const [services, tasks, nodes, own] = await Promise.all([
    client.get<ApiService[]>("/services", { query }),
    client.get<ApiTask[]>("/tasks", { query }),
    client.get<ApiNode[]>("/nodes"),
    ownNodeId(client),
  ]);
  const domains = await client.get<ListedDomain[]>("/fleet/domains");
  const hostOf = (id?: string) => nodes.find(({ ID }) => ID === id)?.Status.Addr ?? "localhost";
  const rows = services.flatMap(({ ID, Spec, Endpoint }) => {
    const running = tasks.filter(({ ServiceID, Status }) =>
      ServiceID === ID && Status.State === "running"
    );
    const boundTo = portAddresses(Spec);
    const at = (port: PortConfig, nodeId?: string): string[] =>
      (boundTo(port) ?? [hostOf(nodeId)]).map((host) => portUrl(host, port));
    const all = [
      ...new Set([
        ...domains.filter(({ ServiceID }) => ServiceID === ID).map(({ Name, Signer, Problem }) =>
          `${Signer || Problem ? "https" : "http"}://${Name}`
        ),
        ...(Endpoint?.Ports ?? []).filter(({ PublishMode }) => PublishMode !== "host").flatMap((
          port,
        ) => at(port, own)),
        ...running.flatMap(({ NodeID, Status }) =>
          (Status.PortStatus?.Ports ?? []).flatMap((port) => at(port, NodeID))
        ),
      ]),
    ];
    const more = all.splice(MAX_PER_SERVICE).length;
    return [...all, ...more > 0 ? [`and ${more} more`] : []].map((text) => ({
      name: (Spec.Name ?? "").slice(stack.length + 1),
      text,
    }));
  }).sort((a, b) => a.name === b.name ? 0 : a.name < b.name ? -1 : 1);
  const width = Math.max(0, ...rows.map(({ name }) => name.length));
  return rows.map(({ name, text }) => `  ${name.padEnd(width)}  ${text}`);
}
