import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { parseExactJson } from "../../../base/parse_json.ts";
import { containerServers } from "../../../model/containers/container_servers.ts";
import { ATTACHMENT_LABEL, attachmentIds, NETWORK_LABEL } from "../../../model/networks/network.ts";
import type { AttachedPlace, Backend } from "../../backend.ts";
import { askEngine, type EngineFetch, passOn } from "../../engine_fetch.ts";
import { askedLabel } from "./asked_settings.ts";

/** Maximum number of cluster networks that a container can be attached to at creation. */
const MAX_NETWORKS = 32;

type FoundNetwork = NonNullable<Awaited<ReturnType<Backend["attachments"]["find"]>>>;

interface FoundPlace extends AttachedPlace {
  readonly internal?: true;
}

/**
 * Gateway priority of an internal network. It is below the default of 0, so that an internal
 * network does not become the container's default gateway.
 */
const INTERNAL_PRIORITY = -1;

interface EndpointConfig {
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null;
  readonly Aliases?: readonly string[] | null;
  readonly MacAddress?: string;
  readonly [key: string]: unknown;
}

interface ContainerBody {
  /** The MAC address on the container's first network, as clients before API 1.44 send it. */
  readonly MacAddress?: string;
  readonly Labels?: Record<string, string> | null;
  readonly HostConfig?:
    | { NetworkMode?: string; Dns?: string[] | null; [key: string]: unknown }
    | null;
  readonly NetworkingConfig?:
    | { EndpointsConfig?: Record<string, EndpointConfig | null> | null }
    | null;
  readonly [key: string]: unknown;
}

/** `docker run --network` and `docker network connect|disconnect` for networks of the cluster. */
export function attachmentRoutes(app: Hono, backend: Backend, engine: EngineFetch): void {
  app.post("/containers/create", async (c) => {
    const text = await c.req.text();
    const asked = parsed(text);
    if (!asked || backend.localState().state !== "active") return await passOn(c, engine);
    const found = await clusterNetworksOf(c, backend, engine, asked);
    if (found.size === 0) return await passOn(c, engine);
    const body = withNetworkNames(asked, found);
    const networks = new Map([...found.values()].map((network) => [network.name, network]));
    const places = new Map<string, AttachedPlace>();
    try {
      const name = c.req.query("name");
      const nameservers = body.HostConfig?.Dns ?? [];
      const container = {
        ...(name ? { name } : {}),
        ...(nameservers.length > 0 ? { nameservers } : {}),
      };
      for (const [key, network] of networks) {
        const endpoint = body.NetworkingConfig?.EndpointsConfig?.[key] ?? {};
        places.set(key, await attach(c, backend, network, endpoint, container));
      }
      const response = await passOn(c, engine, JSON.stringify(placed(body, places, asked)));
      if (!response.ok) await detachAll(backend, places.values());
      return await withWarnings(response, replacedAddresses(body, places));
    } catch (error) {
      await detachAll(backend, places.values());
      throw error;
    }
  });

  app.post("/networks/:id/connect", async (c) => {
    const network = await clusterNetwork(c, backend, engine, c.req.param("id"));
    if (!network) return await passOn(c, engine);
    const request = parsed(await c.req.text()) as
      | { Container?: string; EndpointConfig?: EndpointConfig | null }
      | undefined;
    const container = await inspect(c, engine, request?.Container ?? "");
    if (container.NetworkSettings?.Networks?.[network.name]) {
      throw new FleetError(
        "conflict",
        `${container.Name.replace(/^\//, "")} is already attached to network ${network.name}`,
      );
    }
    // Release any leftover attachment first. Otherwise the agent would keep switching the container
    // between the old address and the new one.
    await detach(backend, network, container);
    const endpoint = request?.EndpointConfig ?? {};
    const place = await attach(c, backend, network, endpoint, {
      name: container.Name.replace(/^\//, ""),
      containerId: container.Id,
    });
    const response = await passOn(
      c,
      byName(engine, network),
      JSON.stringify({ Container: container.Id, EndpointConfig: settings(endpoint, place) }),
    );
    if (!response.ok) await detachAll(backend, [place]);
    return response;
  });

  app.post("/networks/:id/disconnect", async (c) => {
    const network = await clusterNetwork(c, backend, engine, c.req.param("id"));
    if (!network) return await passOn(c, engine);
    const request = parsed(await c.req.text()) as { Container?: string } | undefined;
    const container = await inspect(c, engine, request?.Container ?? "").catch(() => undefined);
    const response = await passOn(c, byName(engine, network));
    const isOn = container?.NetworkSettings?.Networks?.[network.name] !== undefined;
    // Also detach if the engine refused because the container was not on the network: the cluster
    // may still hold a leftover attachment.
    if (container && (response.ok || !isOn)) await detach(backend, network, container);
    return response;
  });
}

/** Puts the network's name into a request's path, because the engine does not know the cluster's id. */
function byName(engine: EngineFetch, { name }: FoundNetwork): EngineFetch {
  return (target, init) =>
    engine(target.replace(/\/networks\/[^/]+/, `/networks/${encodeURIComponent(name)}`), init);
}

function parsed(text: string): ContainerBody | undefined {
  try {
    const value = parseExactJson(text);
    return typeof value === "object" && value !== null ? value as ContainerBody : undefined;
  } catch {
    // The engine refuses the malformed body itself.
    return undefined;
  }
}

/**
 * The cluster networks that the request names. The keys are the names as written in the request.
 */
async function clusterNetworksOf(
  context: Context,
  backend: Backend,
  engine: EngineFetch,
  body: ContainerBody,
): Promise<Map<string, FoundNetwork>> {
  const mode = body.HostConfig?.NetworkMode;
  const names = [
    ...(typeof mode === "string" ? [mode] : []),
    ...Object.keys(body.NetworkingConfig?.EndpointsConfig ?? {}),
  ];
  const found = new Map<string, FoundNetwork>();
  for (const name of new Set(names.slice(0, MAX_NETWORKS))) {
    if (["", "default", "bridge", "host", "none"].includes(name) || name.includes(":")) continue;
    const network = await clusterNetwork(context, backend, engine, name);
    if (network) found.set(name, network);
  }
  return found;
}

/** Calls each cluster network by its name, because the engine does not know the cluster's id. */
function withNetworkNames(
  body: ContainerBody,
  networks: ReadonlyMap<string, FoundNetwork>,
): ContainerBody {
  const nameOf = (reference: string): string => networks.get(reference)?.name ?? reference;
  const mode = body.HostConfig?.NetworkMode;
  const endpoints = Object.entries(body.NetworkingConfig?.EndpointsConfig ?? {})
    .map(([reference, endpoint]) => [nameOf(reference), endpoint]);
  return {
    ...body,
    HostConfig: { ...body.HostConfig, ...(mode ? { NetworkMode: nameOf(mode) } : {}) },
    NetworkingConfig: { EndpointsConfig: Object.fromEntries(endpoints) },
  };
}

/** Requests an address on a network for a container. */
async function attach(
  context: Context,
  backend: Backend,
  network: FoundNetwork,
  endpoint: EndpointConfig,
  container: { name?: string; containerId?: string; nameservers?: readonly string[] },
): Promise<FoundPlace> {
  const address = endpoint.IPAMConfig?.IPv4Address;
  const place = await backend.attachments.attach({
    networkId: network.id,
    aliases: endpoint.Aliases ?? [],
    ...container,
    ...(address ? { address } : {}),
  }, context.req.raw.signal);
  return network.internal ? { ...place, internal: true } : place;
}

/**
 * Looks up a cluster network. Returns undefined if the cluster has no such network, which means
 * that the engine must handle the request. On a worker, also returns undefined if the engine has a
 * local network of that name.
 * @throws FleetError forbidden on a worker if containers cannot be attached to the network
 */
async function clusterNetwork(
  context: Context,
  backend: Backend,
  engine: EngineFetch,
  reference: string,
): Promise<FoundNetwork | undefined> {
  const { state, manager } = backend.localState();
  if (state !== "active") return undefined;
  if (manager) return await backend.attachments.find(reference);
  // A worker must ask a manager to look up a cluster network. Ask the engine first, so that the
  // engine's local networks keep working while no manager is reachable.
  const here = await whoseNetwork(context, engine, reference);
  if (here === "the engine's") return undefined;
  const found = await backend.attachments.find(reference);
  if (found || here === "nobody's") return found;
  throw new FleetError(
    "forbidden",
    `Could not attach to network ${reference}: rpc error: code = PermissionDenied desc = network ${reference} not manually attachable`,
  );
}

export async function whoseNetwork(
  context: Context,
  engine: EngineFetch,
  reference: string,
): Promise<"the engine's" | "the cluster's" | "nobody's"> {
  const response = await askEngine(context, engine, `/networks/${encodeURIComponent(reference)}`);
  if (!response.ok) {
    await response.body?.cancel();
    return "nobody's";
  }
  const { Labels } = await response.json() as { Labels?: Record<string, string> | null };
  return Labels?.[NETWORK_LABEL] === undefined ? "the engine's" : "the cluster's";
}

function settings(
  endpoint: EndpointConfig,
  { address, mac, internal }: FoundPlace,
): Record<string, unknown> {
  // Clients send back the id that `inspect` has shown, and the engine would prefer it to the name.
  const { NetworkID: _, ...others } = endpoint;
  return {
    ...others,
    // An internal network must not become the default gateway if the container has another network.
    // The cluster cannot tell whether there is another network, because it does not see the
    // engine's own networks. So always set a low priority, unless the user chose one (clients send
    // 0 for "not set"). Engines before 28 ignore the priority, and choose the network whose name
    // sorts first.
    ...(internal ? { GwPriority: endpoint["GwPriority"] || INTERNAL_PRIORITY } : {}),
    IPAMConfig: { ...endpoint.IPAMConfig, IPv4Address: address },
    ...(mac ? { MacAddress: mac } : {}),
  };
}

/**
 * Returns a warning for each user-specified MAC address that the cluster overrides. The override is
 * needed because other nodes derive a container's MAC address from its IP address.
 */
function replacedAddresses(
  { MacAddress, HostConfig, NetworkingConfig }: ContainerBody,
  places: ReadonlyMap<string, AttachedPlace>,
): string[] {
  return [...places].flatMap(([key, { mac }]) => {
    const asked = NetworkingConfig?.EndpointsConfig?.[key]?.MacAddress ||
      (HostConfig?.NetworkMode === key ? MacAddress : "");
    if (!asked || !mac || asked.toLowerCase() === mac) return [];
    return `network ${key} assigns MAC addresses itself: the container has ${mac}, not ${asked}`;
  });
}

async function withWarnings(response: Response, warnings: readonly string[]): Promise<Response> {
  if (!response.ok || warnings.length === 0) return response;
  const created = await response.json() as { readonly Warnings?: readonly string[] | null };
  const Warnings = [...created.Warnings ?? [], ...warnings];
  return Response.json({ ...created, Warnings }, { status: response.status });
}

/**
 * Rewrites the request so that the container gets the addresses assigned by the cluster, and asks
 * fleet's name server first.
 * @param asked the request as the client sent it
 */
function placed(
  body: ContainerBody,
  places: ReadonlyMap<string, AttachedPlace>,
  asked: ContainerBody,
): ContainerBody {
  const endpoints: Record<string, unknown> = { ...body.NetworkingConfig?.EndpointsConfig };
  const Labels: Record<string, string> = { ...body.Labels };
  const dns: string[] = [];
  for (const [name, place] of places) {
    endpoints[name] = settings((endpoints[name] ?? {}) as EndpointConfig, place);
    Labels[`${ATTACHMENT_LABEL}${place.taskId}`] = "";
    dns.push(place.gateway);
  }
  const Dns = containerServers(dns, body.HostConfig?.Dns ?? []);
  const given = { Dns, NetworkMode: body.HostConfig?.NetworkMode };
  // The engine rejects the top-level `MacAddress` unless it equals the MAC address on the
  // container's first network. If that network is a cluster network, fleet assigns the MAC address,
  // so drop the field.
  const { MacAddress, ...others } = body;
  const isOurs = places.has(body.HostConfig?.NetworkMode ?? "");
  return {
    ...others,
    ...(MacAddress === undefined || isOurs ? {} : { MacAddress }),
    Labels: { ...Labels, ...askedLabel(asked.HostConfig ?? {}, given) },
    HostConfig: { ...body.HostConfig, Dns },
    NetworkingConfig: { EndpointsConfig: endpoints as Record<string, EndpointConfig> },
  };
}

interface InspectedContainer {
  readonly Id: string;
  readonly Name: string;
  readonly Config?: { readonly Labels?: Record<string, string> | null };
  /** `Networks` has the names of the container's networks as keys. */
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, unknown>> | null };
}

async function inspect(
  context: Context,
  engine: EngineFetch,
  reference: string,
): Promise<InspectedContainer> {
  const response = await askEngine(
    context,
    engine,
    `/containers/${encodeURIComponent(reference)}/json`,
  );
  if (response.ok) return await response.json();
  await response.body?.cancel();
  throw new FleetError("not-found", `No such container: ${reference}`);
}

/** Releases all addresses that a container has on a network. */
async function detach(
  backend: Backend,
  network: FoundNetwork,
  container: InspectedContainer,
): Promise<void> {
  await backend.attachments.release({
    networkId: network.id,
    containerId: container.Id,
    taskIds: attachmentIds(container.Config?.Labels),
  });
}

async function detachAll(backend: Backend, places: Iterable<AttachedPlace>): Promise<void> {
  const taskIds = [...places].map(({ taskId }) => taskId);
  // A failure can be ignored, because the addresses are released later anyway: by the next
  // `connect` or `disconnect`, or by the agent once the container is gone.
  if (taskIds.length > 0) await backend.attachments.release({ taskIds }).catch(() => {});
}
