/** Puts the store, the engine and the answers of the API within the sight of a limited account. */
import { FleetError } from "../../base/errors.ts";
import { parseExactJson } from "../../base/parse_json.ts";
import type { Person } from "../../model/access/person.ts";
import type { Access } from "../access/actions.ts";
import { withMethods } from "../backend_wrappers.ts";
import type { Backend } from "../backend.ts";
import type { EngineFetch } from "../engine_fetch.ts";
import { errorResponse } from "../error_status.ts";
import { apiPath } from "../front/route_choice.ts";
import { seenBy, withoutHiddenNames } from "./narrowed_view.ts";

/** What `docker info` shows of the engine. The rest counts and names containers and images. */
const INFO_FIELDS = [
  ..."ID Name ServerVersion OSType OperatingSystem Architecture KernelVersion".split(" "),
  ..."NCPU MemTotal Driver LoggingDriver CgroupDriver IndexServerAddress SystemTime".split(" "),
];

/** Wraps `backend` so that it reads only what the person sees. Its calls are not changed. */
export function narrowedBackend(backend: Backend, person: Person | undefined): Backend {
  if (!person?.hideOthers) return backend;
  return withMethods(backend, {
    read: (read, signal) =>
      backend.read((view, nowMs) => read(seenBy(view, person), nowMs), signal),
  });
}

/** Wraps `engine` so that it seems to have nothing of its own. Its events need a further filter. */
export function narrowedEngine(engine: EngineFetch, person: Person | undefined): EngineFetch {
  if (!person?.hideOthers) return engine;
  return async (target, init) => {
    const path = apiPath(target);
    if (/^\/(_ping|events|distribution\/.+)$/.test(path)) return await engine(target, init);
    if (path === "/info") return await narrowedInfo(await engine(target, init));
    if (/^\/networks\/?$/.test(path)) return Response.json([]);
    const network = /^\/networks\/(.+)$/.exec(path)?.[1];
    if (network) return errorResponse(new FleetError("not-found", `network ${network} not found`));
    throw new FleetError("forbidden", `${person.name} does not see the engine of this node`);
  };
}

async function narrowedInfo(response: Response): Promise<Response> {
  if (!response.ok) return response;
  const info = await response.json() as Record<string, unknown>;
  return Response.json(Object.fromEntries(INFO_FIELDS.map((field) => [field, info[field]])));
}

/**
 * Answers a request, and removes the names of other apps from an error, from the warnings of a
 * change, and from the answer of a route that has read the whole store.
 */
export async function withoutOtherApps(
  request: Request,
  serve: (request: Request) => Response | Promise<Response>,
  { backend, person, sight }: { backend: Backend; person: Person; sight: Access["sight"] },
): Promise<Response> {
  const body = await request.clone().text();
  const response = await serve(request);
  const { ok, status } = response;
  const headers = new Headers(response.headers);
  const mayNameOthers = !ok || sight === "stack" || (sight === "view" && request.method !== "GET");
  const isJson = headers.get("content-type")?.startsWith("application/json");
  // A worker has no store, so its messages have no name from there.
  if (!mayNameOthers || !isJson || !response.body || !backend.localState().manager) return response;

  const answer = parseExactJson(await response.text());
  const { pathname, searchParams } = new URL(request.url);
  const typed = [pathname.replaceAll("/", " "), ...searchParams.values(), body].join(" ");
  const { value } = await backend.read((view) =>
    withoutHiddenNames(answer, { view, person, request: typed })
  );
  headers.delete("content-length");
  return new Response(JSON.stringify(value), { status, headers });
}
