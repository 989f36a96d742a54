import type { Context, Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { clusterNetworks, findNetwork, predefinedNetwork } from "../../../core/control/networks.ts";
import { networkUsers } from "../../../core/control/network_removal.ts";
import { obj, opt, str } from "../../../model/json.ts";
import { type Network, NETWORK_LABEL, type ShownNetwork } from "../../../model/networks/network.ts";
import type { Backend } from "../../backend.ts";
import { askEngine, type EngineFetch, passOn } from "../../engine_fetch.ts";
import { networkDetails, networkResource } from "../../../core/projection/network.ts";
import { NETWORK_FILTERS, passesFilters } from "./filters.ts";
import { WorkerNetworks } from "./worker_networks.ts";
import { bodyOf, filtersOf, strictBoolean } from "../query.ts";
import { type Route, route } from "../route.ts";
import { EXTERNAL_DRIVER } from "../../../model/networks/node_networks.ts";
import type { FindNetwork } from "../../sight/common_networks.ts";
import { CreateRequest, specOf } from "../../../model/networks/create_request.ts";

/** Routes for networks. Cluster networks are handled here; the engine handles its own networks. */
export function networkRoutes(
  app: Hono,
  backend: Backend,
  engine: EngineFetch,
  findCommon: FindNetwork,
): void {
  const worker = new WorkerNetworks(engine, NETWORK_LABEL);
  app.get("/networks", async (c) => {
    const response = await passOn(c, engine);
    if (!response.ok) return response;
    const local = (await response.json() as ShownNetwork[])
      .filter(({ Labels }) => Labels?.[NETWORK_LABEL] === undefined);
    const filters = filtersOf(c, NETWORK_FILTERS);
    if (!isManager(backend)) return c.json([...local, ...await worker.list(c, filters)]);
    const { value, stale } = await backend.read((view) =>
      clusterNetworks(view)
        .filter((network) =>
          passesFilters(network, filters, ({ ID }) => networkUsers(view, ID).length > 0)
        )
        .map((network) => networkResource(network))
    );
    if (stale) c.header("Fleet-Stale", "true");
    return c.json([...local, ...value]);
  });

  app.post("/networks/create", async (c) => {
    const request = await bodyOf(c, CreateRequest, "network");
    const { Name: name = "" } = request;
    const isTaken = () => new FleetError("conflict", `network with name ${name} already exists`);
    if (request.Driver !== "overlay" && request.Scope !== "swarm") {
      // Ignore a failed lookup, so that users can create local networks even while the managers are
      // unreachable.
      const found = await clusterNetwork(c, backend, name).catch(() => undefined);
      if (found?.Spec.Name === name) throw isTaken();
      return await passOn(c, engine);
    }
    requireManager(backend);
    const isHere = request.Driver === EXTERNAL_DRIVER &&
      await isEngines(c, engine, request.Options?.["name"] ?? "");
    const spec = specOf(
      isHere
        ? { ...request, Options: { node: backend.localState().nodeId ?? "", ...request.Options } }
        : request,
    );
    const { value: taken } = await backend.read((view) => view.byName("network", name));
    // Also refuse the name if this node's engine has an unrelated network with that name. Each
    // cluster network is backed by an engine network of the same name, so the two would clash. If
    // the engine does not answer, create the cluster network anyway, since other nodes can still
    // use it.
    if (taken || await isEngines(c, engine, name).catch(() => false)) throw isTaken();
    const { id, warning } = await backend.call("network.create", { spec }, c.req.raw.signal);
    return c.json({ Id: id, Warning: warning }, 201);
  });

  app.get("/networks/:id", async (c) => {
    const scope = c.req.query("scope");
    const name = c.req.param("id");
    // Clients look up `host`, `none` and `bridge` in the scope `swarm` before they create a
    // service, so these predefined names must be found there, too.
    const found = await clusterNetwork(c, backend, name) ?? await findCommon(name) ??
      (scope === "swarm" && isManager(backend)
        ? (await backend.read((view) => predefinedNetwork(view, name))).value
        : undefined);
    if (!found && scope !== "local" && !isManager(backend)) {
      const here = await worker.find(c, name);
      if (here) return c.json(here);
    }
    if (!found || scope === "local") return await passOn(c, engine);
    const local = await localPart(c, engine, found.ID);
    const verbose = strictBoolean(c, "verbose");
    const { value, stale } = await backend.read((view) => networkDetails(view, found, verbose));
    if (stale) c.header("Fleet-Stale", "true");
    return c.json({ ...value, Containers: local?.Containers ?? {} });
  });

  app.delete("/networks/:id", async (c) => {
    const reference = c.req.param("id");
    const found = await clusterNetwork(c, backend, reference);
    if (!found) {
      // Do not let the engine remove a local network that backs a cluster network. The agent
      // removes the local network once the cluster network is gone.
      if (await isLeftover(c, engine, reference)) {
        requireManager(backend);
        throw new FleetError("not-found", `network ${reference} not found`);
      }
      const response = await passOn(c, engine);
      // A worker lists cluster networks under ids that its engine does not know. For such an id,
      // report that a manager is needed instead of returning the engine's 404.
      if (response.status === 404 && await worker.find(c, reference)) requireManager(backend);
      return response;
    }
    await backend.call("network.remove", { id: found.ID }, c.req.raw.signal);
    return c.body(null, 204);
  });

  app.all("/networks/*", (c) => passOn(c, engine));
}

export const fleetNetworkRoutes: readonly Route[] = [
  route("POST /fleet/networks/:id/renumber", "Give a network in use another subnet", {
    body: [obj({ Subnet: opt(str) }), "request"],
    async serve(c, { backend, body: { Subnet } }) {
      const [name, { signal }] = [c.req.param("id"), c.req.raw];
      const { value: found } = await backend.read((view) => findNetwork(view, name), signal);
      if (!found) throw new FleetError("not-found", `network ${name} not found`);
      const args = { id: found.ID, ...(Subnet ? { subnet: Subnet } : {}) };
      return c.json(await backend.call("network.renumber", args, signal));
    },
  }),
  route("POST /fleet/network-keys/rotate", "Change the keys of encrypted networks", {
    async serve(c, { backend }) {
      await backend.call("network.rotate-keys", {}, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];

function isManager(backend: Backend): boolean {
  const { state, manager } = backend.localState();
  return state === "active" && manager;
}

/** @throws FleetError unavailable if this node is not a manager */
function requireManager(backend: Backend): void {
  if (isManager(backend)) return;
  // Call `managerState` only so that it can throw. In some node states, its error is more specific
  // than the one below.
  backend.managerState();
  throw new FleetError(
    "unavailable",
    'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.',
  );
}

/**
 * Finds a cluster network by id, name or id prefix. Returns undefined if there is no match, and
 * always on a worker.
 */
async function clusterNetwork(
  context: Context,
  backend: Backend,
  reference: string,
): Promise<Network | undefined> {
  if (!isManager(backend)) return undefined;
  const { value } = await backend.read(
    (view) => findNetwork(view, reference),
    context.req.raw.signal,
  );
  return value;
}

/** The engine network that backs the cluster network `id` on this node, if there is one. */
async function localPart(
  context: Context,
  engine: EngineFetch,
  id: string,
): Promise<ShownNetwork | undefined> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`${NETWORK_LABEL}=${id}`] }));
  const listed = await askEngine(context, engine, `/networks?filters=${filters}`);
  const [first] = listed.ok ? await listed.json() as ShownNetwork[] : [];
  if (!first) return undefined;
  const full = await askEngine(context, engine, `/networks/${first.Id}`);
  return full.ok ? await full.json() as ShownNetwork : undefined;
}

/** True if the engine has a network with this name that does not back a cluster network. */
async function isEngines(context: Context, engine: EngineFetch, name: string): Promise<boolean> {
  if (name === "") return false;
  const response = await askEngine(context, engine, `/networks/${encodeURIComponent(name)}`);
  const { Name, Labels } = await response.json() as Partial<ShownNetwork>;
  return response.ok && Name === name && Labels?.[NETWORK_LABEL] === undefined;
}

/** Whether this engine network exists only to back a cluster network on this node. */
async function isLeftover(
  context: Context,
  engine: EngineFetch,
  reference: string,
): Promise<boolean> {
  const response = await askEngine(context, engine, `/networks/${encodeURIComponent(reference)}`);
  const { Labels } = await response.json() as Partial<ShownNetwork>;
  return response.ok && Labels?.[NETWORK_LABEL] !== undefined;
}
