import type { Context, Hono } from "hono";
import { NS_PER_MS, parseDuration } from "../../../base/duration.ts";
import { FleetError } from "../../../base/errors.ts";
import { clusterNetworks } from "../../../core/control/networks.ts";
import { networkUsers } from "../../../core/control/network_removal.ts";
import { type Network, NETWORK_LABEL, type ShownNetwork } from "../../../model/networks/network.ts";
import type { Backend } from "../../backend.ts";
import { type EngineFetch, passOn, targetOf } from "../../engine_fetch.ts";
import { filtersOf, labelMatches } from "../query.ts";

const FILTERS = ["label", "label!", "until"];
const UNUSED = "label!";

type Filters = ReadonlyMap<string, readonly string[]>;

interface Report {
  readonly NetworksDeleted?: readonly string[] | null;
}

/**
 * Serves `docker network prune`. The engine removes its unused local networks. Engine networks that
 * implement cluster networks are kept, because the routing mesh needs them even when they have no
 * containers. A manager also removes unused cluster networks, except the ingress network.
 */
export function networkPruneRoute(app: Hono, backend: Backend, engine: EngineFetch): void {
  app.post("/networks/prune", async (c) => {
    const { state, manager } = backend.localState();
    if (state !== "active") return await passOn(c, engine);
    const filters = filtersOf(c, FILTERS);
    const response = filters.get(UNUSED)?.length
      ? await pruneEngine(c, engine, filters)
      : await engine(sparing(c, filters), { method: "POST" });
    if (!response.ok || !manager) {
      return new Response(await response.arrayBuffer(), {
        status: response.status,
        headers: { "content-type": response.headers.get("content-type") ?? "application/json" },
      });
    }
    const { NetworksDeleted } = await response.json() as Report;
    const removed = await removeUnused(c, backend, filters);
    const all = [...NetworksDeleted ?? [], ...removed];
    return c.json({ NetworksDeleted: all.length > 0 ? all : null });
  });
}

/**
 * Returns the path for a prune request to the engine. Adds a filter that protects the engine
 * networks which implement cluster networks.
 */
function sparing(context: Context, filters: Filters): string {
  const [path = ""] = targetOf(context).split("?", 1);
  const all = new Map(filters).set(UNUSED, [NETWORK_LABEL]);
  return `${path}?filters=${encodeURIComponent(JSON.stringify(Object.fromEntries(all)))}`;
}

/**
 * Removes the engine's unused local networks one by one, instead of calling the engine's prune.
 * Used when the client sends a `label!` filter. Normally, fleet adds its own `label!` filter to
 * protect its networks from the engine's prune. The two filters cannot be combined, because the
 * engine spares a network only if the network has all the listed labels.
 */
async function pruneEngine(
  context: Context,
  engine: EngineFetch,
  filters: Filters,
): Promise<Response> {
  const path = targetOf(context).replace(/\/prune\/?(\?.*)?$/, "");
  const custom = encodeURIComponent(JSON.stringify({ type: ["custom"] }));
  const listed = await engine(`${path}?filters=${custom}`, { method: "GET" });
  if (!listed.ok) return listed;
  const removed: string[] = [];
  const isWanted = chooser(filters);
  for (
    const { Id, Name, Created = "", ConfigOnly, Labels } of await listed.json() as ShownNetwork[]
  ) {
    const labels = Labels ?? {};
    if (ConfigOnly || labels[NETWORK_LABEL] !== undefined || !isWanted(labels, Created)) continue;
    // No need to check whether the network is in use: the engine then refuses to remove it.
    const answer = await engine(`${path}/${Id}`, { method: "DELETE" });
    await answer.body?.cancel();
    if (answer.ok) removed.push(Name);
  }
  return Response.json({ NetworksDeleted: removed.length > 0 ? removed : null });
}

async function removeUnused(
  context: Context,
  backend: Backend,
  filters: Filters,
): Promise<string[]> {
  const { signal } = context.req.raw;
  const isWanted = chooser(filters);
  const { value } = await backend.read(
    (view) =>
      clusterNetworks(view).filter(({ ID, Spec, CreatedAt }) =>
        !Spec.Ingress && networkUsers(view, ID).length === 0 && isWanted(Spec.Labels, CreatedAt)
      ),
    signal,
  );
  const removed: string[] = [];
  for (const { ID, Spec } of value) {
    try {
      await backend.call("network.remove", { id: ID }, signal);
      removed.push(Spec.Name ?? ID);
    } catch (error) {
      // Skip a network that has come into use or was removed in the meantime.
      if (!(error instanceof FleetError) || !["invalid", "not-found"].includes(error.kind)) {
        throw error;
      }
    }
  }
  return removed;
}

/** Returns a predicate that tests a network's labels and creation time against the filters. */
function chooser(
  filters: Filters,
): (labels: Network["Spec"]["Labels"], created: string) => boolean {
  const until = filters.get("until")?.[0];
  const untilMs = until === undefined ? Infinity : momentOf(until, Date.now());
  return (labels, created) =>
    Date.parse(created) <= untilMs &&
    (filters.get("label") ?? []).every((wanted) => labelMatches(labels, wanted)) &&
    !(filters.get(UNUSED) ?? []).some((unwanted) => labelMatches(labels, unwanted));
}

/**
 * Parses the value of an `until` filter as Docker does. The value is a duration before now, seconds
 * since 1970, or a date. Returns milliseconds since 1970.
 */
function momentOf(text: string, nowMs: number): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text) * 1000;
  const time = Date.parse(text);
  return Number.isNaN(time) ? nowMs - parseDuration(text) / NS_PER_MS : time;
}
