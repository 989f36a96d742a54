import type { ListedDomain } from "../../src/features/domains/model/listed_domain.ts";
import type { PortConfig } from "../../src/model/service_spec.ts";
import type { ApiNode, ApiService, ApiTask } from "../../src/client/api_types.ts";
import type { ApiClient } from "../../src/client/client.ts";
import { ownNodeId } from "../../src/client/fleet_info.ts";
import { filtersText } from "../../src/client/query.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { portUrl } from "../../src/model/port_url.ts";
import { isLoopback, portAddresses } from "../../src/model/port_addresses.ts";
import { isLocalPort } from "../../src/model/port_source.ts";
import { inRanges } from "../../src/model/port_ranges.ts";
import { servedPorts } from "../../src/model/served_ports.ts";
import { portKey } from "../../src/model/free_ports.ts";
import { hostname } from "../../src/client/nodes.ts";

/** A range of ports would fill the screen. */
const MAX_PER_SERVICE = 8;

/** One line for each domain and published port of the stack that answers. */
export async function addressLines(client: ApiClient, stack: string): Promise<string[]> {
  const query = { filters: filtersText([], stackFilter(stack)) };
  const [services, tasks, nodes, own] = await Promise.all([
    client.get<ApiService[]>("/services", { query }),
    client.get<ApiTask[]>("/tasks", { query }),
    client.get<ApiNode[]>("/nodes"),
    ownNodeId(client),
  ]);
  const domains = await client.get<ListedDomain[]>("/fleet/domains");
  const ready = nodes.filter(({ Status }) => Status.State === "ready");
  const rows = services.flatMap((service) => {
    const { ID, Spec } = service;
    // With --detach, a task may still wait for its first health check.
    const running = tasks.filter(({ ServiceID, Status, DesiredState }) =>
      ServiceID === ID && DesiredState === "running" &&
      ["starting", "running"].includes(Status.State)
    );
    if (running.length === 0) return [];
    const all = [
      ...new Set([
        ...domains.filter(({ ServiceID }) => ServiceID === ID).map(({ Name, Signer, Problem }) =>
          `${Signer || Problem ? "https" : "http"}://${Name}`
        ),
        ...portPlaces(service, running, ready, own),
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

/** Where the ports of a service answer. A port of all nodes is shown at one, if possible at `own`. */
export function portPlaces(
  service: Pick<ApiService, "Spec" | "Endpoint">,
  running: readonly ApiTask[],
  nodes: readonly ApiNode[],
  own: string | undefined,
): string[] {
  const { Spec } = service;
  const boundTo = portAddresses(Spec);
  const at = (port: PortConfig, serving: readonly ApiNode[], limit: number): string[] => {
    const open = serving.filter(({ ClosedPorts }) => !ClosedPorts?.includes(portKey(port)));
    const shown = open.toSorted((a, b) => Number(b.ID === own) - Number(a.ID === own));
    const bound = boundTo(port);
    if (!bound) {
      return shown.slice(0, limit).map(({ Status }) => portUrl(Status.Addr || "localhost", port));
    }
    return bound.flatMap((address) => {
      const url = portUrl(address, port);
      if (!shown[0]) return [];
      if (isLoopback(address)) return shown[0].ID === own ? url : `${url} on ${hostname(shown[0])}`;
      const owner = nodes.find(({ Status }) => Status.Addr === address);
      return owner && !open.includes(owner) ? [] : url;
    });
  };
  const nodesOf = (tasks: readonly ApiTask[]) =>
    nodes.filter(({ ID }) => tasks.some(({ NodeID }) => NodeID === ID));
  const withTask = nodesOf(running);
  return [
    ...servedPorts(service).filter(({ PublishMode }) => PublishMode !== "host").flatMap((
      port,
    ) => isLocalPort(Spec, port) ? at(port, withTask, Infinity) : at(port, nodes, 1)),
    ...running.flatMap((task) =>
      inRanges(task.Status.PortStatus?.Ports).flatMap((port) => at(port, nodesOf([task]), 1))
    ),
  ];
}
