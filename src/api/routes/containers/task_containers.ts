import type { Hono } from "hono";
import { maybeJson } from "../../../base/parse_json.ts";
import { passOn, targetOf } from "../../engine_fetch.ts";
import type { EngineFetch } from "../../engine_fetch.ts";
import { listWithClusterIds } from "./network_ids.ts";

/** The label on containers of tasks, as in Docker Swarm. */
const TASK_LABEL = "com.docker.swarm.task.id";

interface ListedContainer {
  readonly Labels?: Readonly<Record<string, string>> | null;
}

/**
 * Serves `docker ps --filter is-task=…`. The engine treats only the containers of its own Swarm
 * mode as tasks, so fleet filters by the task label instead.
 */
export function taskContainerRoute(app: Hono, engine: EngineFetch): void {
  app.get("/containers/json", async (c) => {
    const url = new URL(targetOf(c), "http://engine");
    const filters = parsed(url.searchParams.get("filters"));
    const asked = filters && valuesOf(filters["is-task"]);
    const wanted = asked?.[0]?.toLowerCase();
    if (asked?.length === 0 && url.search.includes("com.docker.compose.project")) {
      return await listWithClusterIds(c, engine);
    }
    // Forward the request unchanged if the filter is absent or invalid; the engine rejects bad
    // values.
    if (!filters || asked?.length !== 1 || !["true", "1", "false", "0"].includes(wanted!)) {
      return await passOn(c, engine);
    }
    const { "is-task": _, ...rest } = filters;
    const tasks = wanted === "true" || wanted === "1";
    const limit = Number(url.searchParams.get("limit") ?? 0);
    if (tasks) rest["label"] = [...valuesOf(rest["label"]), TASK_LABEL];
    // For `is-task=false`, do not pass the limit to the engine, which would count task containers
    // towards it. The limit is applied below, after those containers are filtered out.
    else url.searchParams.delete("limit");
    url.searchParams.set("filters", JSON.stringify(rest));
    const answer = await engine(url.pathname + url.search, {
      method: "GET",
      signal: c.req.raw.signal,
    });
    if (tasks || !answer.ok) {
      return new Response(answer.body, {
        status: answer.status,
        headers: { "content-type": answer.headers.get("content-type") ?? "application/json" },
      });
    }
    const others = (await answer.json() as ListedContainer[])
      .filter(({ Labels }) => Labels?.[TASK_LABEL] === undefined);
    return c.json(limit > 0 ? others.slice(0, limit) : others);
  });
}

function parsed(text: string | null): Record<string, unknown> | undefined {
  const value = maybeJson(text ?? "");
  return typeof value === "object" && value !== null && !Array.isArray(value)
    ? value as Record<string, unknown>
    : undefined;
}

/** The values of a filter, written as `["a"]` or `{"a":true}`. */
function valuesOf(value: unknown): string[] {
  if (Array.isArray(value)) return value.map(String);
  return typeof value === "object" && value !== null ? Object.keys(value) : [];
}
