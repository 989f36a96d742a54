import type { ListedDomain } from "@/src/features/domains/model/listed_domain.ts";
import type { PortConfig } from "@/src/model/services/service_spec.ts";
import type { ApiNode, ApiService, ApiTask } from "@/src/client/api_types.ts";
import { ApiError } from "@/src/client/client.ts";
import { hostname, ownNodeId } from "@/src/client/nodes.ts";
import { filtersText, segment } from "@/src/client/query.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import { portUrl } from "@/src/model/ports/port_url.ts";
import { isLoopback, portAddresses } from "@/src/model/ports/port_addresses.ts";
import { isLocalPort } from "@/src/model/ports/port_source.ts";
import { inRanges } from "@/src/model/ports/port_ranges.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";
import { portKey } from "@/src/model/ports/free_ports.ts";
import type { Served, Sighting } from "@/src/features/domains/model/served.ts";
import type { ListedFloating } from "@/src/features/floating/model/floating.ts";
import { floatingAddressFor } from "@/src/features/floating/model/held.ts";
import { listFloating } from "../floating/listed.ts";
import { causeSuffix, withCause } from "@/src/base/errors.ts";
import { NotConvergedError } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { hasLocalMesh } from "@/src/model/ports/node_mesh.ts";
import { AGAIN, poll } from "../poll.ts";
import type { ClosedPlace } from "@/src/model/ports/public_ports.ts";

/** A range of ports would fill the screen. */
const MAX_PER_SERVICE = 8;
/** How long a program gets to open its port, and a new proxy to be pulled and to start. */
const PORT_WAIT_MS = 3_000;
const PROXY_WAIT_MS = 30_000;
const POLL_MS = 250;
const SLOW_POLL_MS = 1_000;
const UNCHECKED: Sighting = { State: "unchecked" };

type Context = Pick<VerbContext, "client" | "env">;

/**
 * One line for each domain and published port of the stack: its address if it is served, and
 * otherwise why not.
 * @param waits whether to give ports and the proxy a moment
 */
export async function addressLines(
  context: Context,
  stack: string,
  waits: boolean,
): Promise<string[]> {
  const { client } = context;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const [all, domains] = await Promise.all([
    client.get<ApiService[]>("/services", { query }),
    client.get<ListedDomain[]>("/fleet/domains"),
  ]);
  const domainsOf = (id: string) => domains.filter(({ ServiceID }) => ServiceID === id);
  const services = all.filter((one) => servedPorts(one).length + domainsOf(one.ID).length > 0);
  if (services.length === 0) return [];
  const ids = services.map(({ ID }) => ID);
  const [tasks, nodes, own, floating, seenAtOnce] = await Promise.all([
    client.get<ApiTask[]>("/tasks", { query: { filters: filtersText([], { service: ids }) } }),
    client.get<ApiNode[]>("/nodes"),
    ownNodeId(client),
    listFloating(client),
    waits ? undefined : Promise.all(ids.map((id) => servedNow(client, id))),
  ]);
  // With --detach, a task may still wait for its first health check.
  const runningOf = (id: string) =>
    tasks.filter(({ ServiceID, Status, DesiredState }) =>
      ServiceID === id && DesiredState === "running" &&
      ["starting", "running"].includes(Status.State)
    );
  const runs = (id: string) => runningOf(id).length > 0;
  const seen = seenAtOnce ??
    await Promise.all(ids.map((id) => runs(id) ? look(context, id, true) : undefined));
  const ready = nodes.filter(({ Status }) => Status.State === "ready");
  const rows = services.flatMap((service, i) => {
    const { ID, Spec } = service;
    if (!runs(ID)) return [];
    const {
      Closed = [],
      Ports = [],
      Domains = domainsOf(ID).map((one) => ({ ...one, ...UNCHECKED })),
    } = seen[i] ?? {};
    const sighting = ({ Protocol, Count, TargetPort }: PortConfig) =>
      (Protocol || "tcp") === "tcp" && !Count &&
        Ports.find(({ Target }) => Target === TargetPort) || UNCHECKED;
    const texts = [
      ...new Set([
        ...Domains.map((one) => told(`${one.Signer ? "https" : "http"}://${one.Name}`, one)),
        ...portPlaces(service, runningOf(ID), ready, own, floating, Closed)
          .map(({ port, place, isKnown }) => {
            const seen = sighting(port);
            return told(place, isKnown || seen.State !== "served" ? seen : UNCHECKED);
          }),
        ...closedNotes(Closed, runningOf(ID), own),
      ]),
    ];
    const more = texts.splice(MAX_PER_SERVICE).length;
    return [...texts, ...more > 0 ? [`and ${more} more`] : []].map((text) => ({
      name: (Spec.Name ?? "").slice(stack.length + 1),
      text,
    }));
  }).sort((a, b) => a.name === b.name ? 0 : a.name < b.name ? -1 : 1);
  const width = Math.max(0, ...rows.map(({ name }) => name.length));
  return rows.map(({ name, text }) => `  ${name.padEnd(width)}  ${text}`);
}

/** A person looks for an app on the nodes of its tasks, and on the one that takes the command. */
const closedNotes = (
  closed: readonly ClosedPlace[],
  running: readonly ApiTask[],
  own: string | undefined,
): string[] =>
  closed.filter(({ NodeID }) => NodeID === own || running.some((task) => task.NodeID === NodeID))
    .map(({ Note }) => Note);

/** Returns when the nodes of the services' tasks lead their ports to them. */
export async function untilServed(
  context: Context,
  services: readonly ApiService[],
): Promise<void> {
  const open = services.filter((one) => servedPorts(one).length > 0);
  await Promise.all(open.map(({ ID }) => look(context, ID, false)));
}

/**
 * Waits until the programs of a stack listen on the ports to which their domains lead.
 * @param keys the services to wait for; all if it is empty
 * @throws NotConvergedError if the judge gives a service up, or the time is over
 */
export async function untilPortsOpen(
  context: Context & Pick<VerbContext, "warn">,
  stack: string,
  { keys, timeoutMs }: { readonly keys: readonly string[]; readonly timeoutMs: number },
): Promise<void> {
  const { client, env } = context;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const [services, domains] = await Promise.all([
    client.get<ApiService[]>("/services", { query }),
    client.get<ListedDomain[]>("/fleet/domains"),
  ]);
  const awaited = services
    .filter(({ ID }) => domains.some(({ ServiceID }) => ServiceID === ID))
    .filter(({ Spec }) => keys.length === 0 || keys.includes(Spec.Name!.slice(stack.length + 1)));
  const beganMs = env.now();
  for (const service of awaited) await untilPortOpens(context, service, { beganMs, timeoutMs });
}

async function untilPortOpens(
  { client, env, warn }: Context & Pick<VerbContext, "warn">,
  { ID, Spec: { Name } }: ApiService,
  { beganMs, timeoutMs }: { readonly beganMs: number; readonly timeoutMs: number },
): Promise<void> {
  let hasTold = false;
  const everyMs = () => hasTold ? SLOW_POLL_MS : POLL_MS;
  await poll(env, { everyMs }, async () => {
    const { Shut } = await servedNow(client, ID) ?? {};
    if (!Shut) return;
    if (Shut.Failure) throw new NotConvergedError(`${Name} ${Shut.Failure}`);
    const waitedMs = env.now() - beganMs;
    if (waitedMs >= timeoutMs) {
      throw new NotConvergedError(withCause(`${Shut.Domain} is not served`, Shut.Why));
    }
    if (waitedMs >= PORT_WAIT_MS && !hasTold) {
      hasTold = true;
      warn(withCause(`Waiting for ${Shut.Domain}`, Shut.Why));
    }
    return AGAIN;
  });
}

/** Undefined if the manager cannot tell, as when the service is gone. */
const servedNow = (client: Context["client"], id: string): Promise<Served | undefined> =>
  client.get<Served>(`/fleet/services/${segment(id)}/served`)
    .catch((error: unknown) => error instanceof ApiError ? undefined : Promise.reject(error));

function look(
  { client, env }: Context,
  id: string,
  waits: boolean,
): Promise<Served | undefined> {
  const beganMs = env.now();
  return poll(env, { everyMs: POLL_MS }, async () => {
    const served = await servedNow(client, id);
    if (!served || !waits) return served;
    const limitMs = served.Domains.some(({ IsNew }) => IsNew)
      ? PROXY_WAIT_MS
      : [...served.Ports, ...served.Domains].some(({ State }) => State === "pending")
      ? PORT_WAIT_MS
      : 0;
    return env.now() - beganMs >= limitMs ? served : AGAIN;
  });
}

/** Only a served address is shown as a link. */
function told(url: string, { State, Why, On }: Sighting & { On?: readonly string[] }): string {
  const name = url.replace(/^https?:\/\//, "");
  if (State === "unchecked") return `${name} (not checked)`;
  if (State !== "served") {
    return `${name} is not served${State === "pending" ? " yet" : ""}${causeSuffix(Why)}`;
  }
  return [On ? `${url} only on ${On.join(", ")}` : url, Why].filter(Boolean).join(": ");
}

const addressOf = ({ LanAddr, Status }: ApiNode): string | undefined => LanAddr ?? Status.Addr;

/**
 * Where the ports of a service answer. A port is shown at a floating address that leads to it.
 * Otherwise a port of all nodes is shown at one, if possible at `own`. `isKnown` is false at an
 * address that the file names, and that may be no node's.
 */
export function portPlaces(
  service: Pick<ApiService, "Spec" | "Endpoint">,
  running: readonly ApiTask[],
  nodes: readonly ApiNode[],
  own: string | undefined,
  floating: readonly ListedFloating[] = [],
  closed: readonly ClosedPlace[] = [],
): { port: PortConfig; place: string; isKnown: boolean }[] {
  const { Spec } = service;
  const boundTo = portAddresses(Spec);
  const places = (port: PortConfig, serving: readonly ApiNode[], limit: number): string[] => {
    const open = serving.filter(({ ClosedPorts }) => !ClosedPorts?.includes(portKey(port)));
    const shown = open.toSorted((a, b) => Number(b.ID === own) - Number(a.ID === own));
    const bound = boundTo(port);
    if (!bound) {
      const address = floatingAddressFor(floating, {
        running: running.flatMap(({ NodeID }) => NodeID ?? []),
        answering: open.map(({ ID }) => ID),
      });
      if (address) return [portUrl(address, port)];
      return shown.map((node) => addressOf(node) || "localhost")
        .filter((host) => !closed.some(({ Addresses }) => Addresses.includes(host)))
        .slice(0, limit).map((host) => portUrl(host, port));
    }
    return bound.flatMap((address) => {
      const url = portUrl(address, port);
      if (!shown[0]) return [];
      if (isLoopback(address)) return shown[0].ID === own ? url : `${url} on ${hostname(shown[0])}`;
      const owner = nodes.find((node) => addressOf(node) === address);
      return owner && !open.includes(owner) ? [] : url;
    });
  };
  const strange = (port: PortConfig): string[] =>
    (boundTo(port) ?? []).filter((address) =>
      !isLoopback(address) && !nodes.some((node) => addressOf(node) === address) &&
      !floating.some(({ Address, Holders }) => Address === address && Holders.length > 0)
    )
      .map((address) => portUrl(address, port));
  const at = (port: PortConfig, serving: readonly ApiNode[], limit: number) =>
    places(port, serving, limit).map((place) => ({
      port,
      place,
      isKnown: !strange(port).includes(place),
    }));
  const nodesOf = (tasks: readonly ApiTask[]) =>
    nodes.filter(({ ID }) => tasks.some(({ NodeID }) => NodeID === ID));
  const withTask = nodesOf(running);
  const meshed = nodes.filter((node) => !hasLocalMesh(node) || withTask.includes(node));
  return [
    ...servedPorts(service).filter(({ PublishMode }) => PublishMode !== "host").flatMap((
      port,
    ) => isLocalPort(Spec, port) ? at(port, withTask, Infinity) : at(port, meshed, 1)),
    ...running.flatMap((task) =>
      inRanges(task.Status.PortStatus?.Ports).flatMap((port) => at(port, nodesOf([task]), 1))
    ),
  ];
}
