import type { Context, Hono } from "hono";
import { maybeJson, parseExactJson } from "../../../base/parse_json.ts";
import { type EngineFetch, passOn, targetOf } from "../../engine_fetch.ts";
import type { NetworkIds } from "./network_ids.ts";
import { type EngineContainer, showContainers, withShownContainers } from "./shown_containers.ts";

/** The label on containers of tasks, as in Docker Swarm. */
const TASK_LABEL = "com.docker.swarm.task.id";

type Filters = Readonly<Record<string, readonly string[]>>;

/** From API 1.52 on, the containers are in `ContainerUsage`. */
interface DiskUsage {
  readonly Containers?: readonly EngineContainer[] | null;
  readonly ContainerUsage?: { readonly Items?: readonly EngineContainer[] | null } | null;
}

/** The routes that list this node's containers. */
export function containerListRoutes(app: Hono, engine: EngineFetch, ids: NetworkIds): void {
  app.get("/containers/json", async (c) => {
    const filters = filtersIn(c);
    const wantsTasks = taskChoice(filters);
    // The engine rejects malformed filters itself.
    const isTranslated = wantsTasks !== undefined || filters["network"] !== undefined;
    const target = isTranslated ? await engineTarget(c, filters, ids) : targetOf(c);
    const answer = await passOn(c, (_, init) => engine(target, init));
    if (wantsTasks !== false || !answer.ok || !answer.body) {
      return await withShownContainers(answer, ids, (listed: EngineContainer[]) => listed);
    }
    const limit = Number(c.req.query("limit"));
    const others = (parseExactJson(await answer.text()) as EngineContainer[])
      .filter(({ Labels }) => Labels?.[TASK_LABEL] === undefined)
      .slice(0, limit > 0 ? limit : undefined);
    await showContainers(others, ids);
    return c.json(others);
  });

  app.get("/system/df", async (c) => {
    const containersIn = ({ Containers, ContainerUsage }: DiskUsage) => [
      ...Containers ?? [],
      ...ContainerUsage?.Items ?? [],
    ];
    return await withShownContainers(await passOn(c, engine), ids, containersIn);
  });
}

/**
 * Translates the filters that the engine cannot answer. It knows other ids for the cluster's
 * networks, and treats only the containers of its own Swarm mode as tasks.
 */
async function engineTarget(context: Context, given: Filters, ids: NetworkIds): Promise<string> {
  const url = new URL(targetOf(context), "http://engine");
  const filters = { ...given };
  const wantsTasks = taskChoice(given);
  if (wantsTasks !== undefined) delete filters["is-task"];
  if (wantsTasks) filters["label"] = [...given["label"] ?? [], TASK_LABEL];
  if (wantsTasks === false && Number(url.searchParams.get("limit")) > 0) {
    // The engine would count the containers of tasks towards the limit, which also implies `all`.
    url.searchParams.delete("limit");
    url.searchParams.set("all", "1");
  }
  const networks = given["network"];
  if (networks) {
    const meant = (await ids.list())
      .filter(({ id }) => networks.some((value) => id.startsWith(value)));
    filters["network"] = [...networks, ...meant.map(({ name }) => name)];
  }
  url.searchParams.set("filters", JSON.stringify(filters));
  return url.pathname + url.search;
}

/** The value of the filter `is-task`; undefined if it is absent or invalid. */
function taskChoice(filters: Filters): boolean | undefined {
  const [value = "", ...more] = filters["is-task"] ?? [];
  if (more.length > 0 || !/^(true|1|false|0)$/i.test(value)) return undefined;
  return /^(true|1)$/i.test(value);
}

function filtersIn(context: Context): Filters {
  const given = maybeJson(context.req.query("filters") ?? "");
  if (typeof given !== "object" || given === null) return {};
  return Object.fromEntries(Object.entries(given).map(([key, value]) => [key, valuesOf(value)]));
}

/** The values of a filter, written as `["a"]` or `{"a":true}`. */
function valuesOf(value: unknown): string[] {
  if (Array.isArray(value)) return value.map(String);
  return typeof value === "object" && value !== null ? Object.keys(value) : [];
}
