import type { Context, Hono } from "hono";
import { messageOf } from "../../../base/errors.ts";
import { isTemporary } from "../../../base/retry.ts";
import type { AttachedPlace, Backend } from "../../backend.ts";
import { askEngine, type EngineFetch, passOn, versionPrefix } from "../../engine_fetch.ts";
import { whoseNetwork } from "./attachments.ts";
import { attachmentIds } from "../../../model/networks/network.ts";

/** The engine's own networks; the cluster gives out no addresses on them. */
const ENGINE_NETWORKS: ReadonlySet<string> = new Set(["bridge", "host", "none"]);
/**
 * A container that starts within this time of its creation still holds its addresses, so no manager
 * has to be asked. Most containers start right after their creation.
 */
const FRESH_MS = 5_000;

interface Endpoint {
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null;
  readonly Aliases?: readonly string[] | null;
  readonly Links?: readonly string[] | null;
  readonly DriverOpts?: Record<string, string> | null;
  readonly GwPriority?: number;
}

interface Container {
  readonly Id: string;
  readonly Created: string;
  readonly State: { readonly Running?: boolean; readonly Status?: string };
  readonly Config?: { readonly Labels?: Record<string, string> | null };
  readonly NetworkSettings?: { readonly Networks?: Record<string, Endpoint> | null };
}

/**
 * Handles `docker start` for a container on cluster networks. A container releases its IP addresses
 * when it stops, so another container may have taken one of them since. In that case the starting
 * container is given a new address, which is set in the engine before the start.
 */
export function containerStartRoute(app: Hono, backend: Backend, engine: EngineFetch): void {
  app.post("/containers/:id/start", async (c) => {
    if (backend.localState().state === "active") {
      const container = await find(c, engine, c.req.param("id"));
      if (container && await needsAddresses(c, engine, container)) {
        await prepare(c, backend, engine, container);
      }
    }
    return await passOn(c, engine);
  });
}

async function find(
  context: Context,
  engine: EngineFetch,
  reference: string,
): Promise<Container | undefined> {
  const response = await askEngine(
    context,
    engine,
    `/containers/${encodeURIComponent(reference)}/json`,
  );
  const text = await response.text();
  // On an error, the start request is still forwarded, and the engine reports the error itself.
  if (!response.ok || text === "") return undefined;
  return JSON.parse(text) as Container;
}

/** Whether the container needs its addresses on cluster networks reserved again. */
async function needsAddresses(
  context: Context,
  engine: EngineFetch,
  container: Container,
): Promise<boolean> {
  const { Running, Status } = container.State;
  if (Running) return false;
  if (Status === "created" && Date.now() - Date.parse(container.Created) < FRESH_MS) return false;
  if (attachmentIds(container.Config?.Labels).length > 0) return true;
  for (const name of Object.keys(container.NetworkSettings?.Networks ?? {})) {
    if (ENGINE_NETWORKS.has(name)) continue;
    if (await whoseNetwork(context, engine, name) !== "the engine's") return true;
  }
  return false;
}

/**
 * Reserves the container's IP addresses in the cluster again. If the container is given a different
 * address than before, sets the new address in the engine.
 * @throws FleetError conflict when no address is free
 */
async function prepare(
  context: Context,
  backend: Backend,
  engine: EngineFetch,
  container: Container,
): Promise<void> {
  const request = { containerId: container.Id, taskIds: attachmentIds(container.Config?.Labels) };
  let places;
  try {
    places = await backend.attachments.started(request, context.req.raw.signal);
  } catch (error) {
    if (!isTemporary(error)) throw error;
    // No manager is reachable, so the container starts with its previous address. If another
    // container has taken that address, the agent later assigns a new address to this container.
    backend.log(
      "warn",
      `container ${container.Id} starts with the address that it had last: ${messageOf(error)}`,
    );
    return;
  }
  for (const place of places) {
    const endpoint = container.NetworkSettings?.Networks?.[place.network];
    if (!endpoint || endpoint.IPAMConfig?.IPv4Address === place.address) continue;
    await move(context, engine, container.Id, { ...place, endpoint });
  }
}

/** Changes the address in the engine's record of a stopped container. */
async function move(
  context: Context,
  engine: EngineFetch,
  container: string,
  { network, address, mac, endpoint }: AttachedPlace & { network: string; endpoint: Endpoint },
): Promise<void> {
  const path = `${versionPrefix(context)}/networks/${encodeURIComponent(network)}`;
  const { Aliases, Links, DriverOpts, GwPriority } = endpoint;
  const EndpointConfig = {
    Aliases: Aliases ?? [],
    ...(Links ? { Links } : {}),
    ...(DriverOpts ? { DriverOpts } : {}),
    ...(GwPriority ? { GwPriority } : {}),
    IPAMConfig: { IPv4Address: address },
    ...(mac ? { MacAddress: mac } : {}),
  };
  await must(engine, `${path}/disconnect`, { Container: container, Force: true });
  await must(engine, `${path}/connect`, { Container: container, EndpointConfig });
}

async function must(engine: EngineFetch, path: string, body: unknown): Promise<void> {
  const response = await engine(path, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${text}`);
}
