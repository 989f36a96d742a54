import { Hono } from "hono";
import { FleetError, messageOf } from "../base/errors.ts";
import { isPlainPath } from "../base/plain_path.ts";
import type { Backend } from "./backend.ts";
import { asPerson, engineFor, guardRoutes } from "./access/guard.ts";
import { asActor, inManagersWords } from "./backend_wrappers.ts";
import { errorResponse } from "./error_status.ts";
import { apiPath, pathOf } from "./front/route_choice.ts";
import { containerStartRoute } from "./routes/containers/start.ts";
import { eventRoutes } from "./routes/cluster/events.ts";
import { fileObjectRoutes } from "./routes/services/file_objects.ts";
import { attachmentRoutes } from "./routes/containers/attachments.ts";
import { logRoutes } from "./routes/services/logs.ts";
import { networkPruneRoute } from "./routes/networks/prune.ts";
import { volumePruneRoute } from "./routes/containers/volume_prune.ts";
import { networkRoutes } from "./routes/networks/networks.ts";
import { nodeRoutes } from "./routes/nodes/nodes.ts";
import { withLeadersLookups } from "./routes/services/image_digest.ts";
import { serviceRoutes } from "./routes/services/services.ts";
import { swarmRoutes } from "./routes/cluster/swarm.ts";
import { remoteContainerRoutes } from "./routes/containers/remote_containers.ts";
import { NetworkIds } from "./routes/containers/network_ids.ts";
import { containerListRoutes } from "./routes/containers/task_containers.ts";
import { volumeRemovalRoute } from "./routes/containers/volume_removal.ts";
import { systemRoutes } from "./routes/cluster/system.ts";
import type { EngineFetch } from "./engine_fetch.ts";
import { EngineWords } from "./engine_words.ts";
import { malformedPath } from "./front/front_request.ts";
import { withoutFolder } from "./folder_segment.ts";
import type { SharedParts } from "./routes/parts.ts";
import { answerOf } from "./routes/public_answer.ts";
import { unknownRoute } from "./unknown_route.ts";
import type { Route } from "./routes/route.ts";
import { accessOf } from "./access/actions.ts";
import { commonNetworkFinder } from "./sight/common_networks.ts";
import { narrowedBackend, narrowedEngine, withoutOtherApps } from "./sight/limits.ts";

export interface AppOptions extends SharedParts {
  readonly routes: readonly Route[];
}

/**
 * Creates the app that serves fleet's part of the Engine API to one user. Paths work with or
 * without a version prefix.
 */
export function createApp(
  node: Backend,
  engine: EngineFetch,
  options: AppOptions,
): (request: Request) => Promise<Response> {
  const words = new EngineWords(engine);
  const app = createRoutes(node, engine, words, options);
  const { person, routes } = options;
  const serve = async (request: Request): Promise<Response> => {
    if (!person?.hideOthers) return await app.fetch(request);
    const sight = accessOf(routes, request.method, routePath(request))?.sight;
    return await withoutOtherApps(request, app.fetch, { backend: node, person, sight })
      .catch(errorResponse);
  };
  return async (request) => {
    await words.learn();
    try {
      const target = targetOf(request.url);
      words.check(target);
      checkPath(target);
    } catch (error) {
      return words.sign(errorResponse(error));
    }
    return words.sign(await serve(request));
  };
}

/** The routes of {@link createApp}, without the path validation. */
export function createRoutes(
  node: Backend,
  bareEngine: EngineFetch,
  words: EngineWords,
  options: AppOptions,
): Hono {
  const { actor, person, history, routes } = options;
  const own = asActor(node, actor);
  // Changes are checked against the whole store, whatever the person sees of it.
  const wholeBackend = inManagersWords(person ? asPerson(own, person) : own);
  const backend = narrowedBackend(wholeBackend, person);
  const anyEngine = withLeadersLookups(bareEngine, options.publicImages);
  const engine = narrowedEngine(person ? engineFor(anyEngine, person) : anyEngine, person);
  const app = new Hono({ getPath: routePath });
  app.onError((error) => {
    if (!(error instanceof FleetError)) {
      backend.log("error", `a request failed: ${messageOf(error)}`);
    }
    return errorResponse(error);
  });
  app.notFound((c) =>
    c.req.path.startsWith("/fleet/")
      ? errorResponse(unknownRoute(c.req.method, c.req.path))
      : c.json({ message: "page not found" }, 404)
  );
  if (person) guardRoutes(routes, app, { backend, own, person });
  systemRoutes(app, backend, engine, words, person);
  const networkIds = new NetworkIds(engine);
  eventRoutes(app, { history, engine, ids: networkIds, backend: node, person });
  attachmentRoutes(app, backend, engine);
  containerStartRoute(app, backend, engine);
  volumeRemovalRoute(app, backend, engine);
  volumePruneRoute(app, backend, engine);
  networkPruneRoute(app, backend, engine);
  networkRoutes(app, backend, engine, commonNetworkFinder(node, person));
  swarmRoutes(app, backend);
  logRoutes(app, backend);
  remoteContainerRoutes(app, backend, engine, networkIds);
  containerListRoutes(app, engine, networkIds);
  nodeRoutes(app, backend);
  serviceRoutes(app, backend, engine, person);
  fileObjectRoutes(app, backend, "secret", person);
  fileObjectRoutes(app, backend, "config", person);
  const shared = { ...options, app, engine };
  const whole = { ...shared, backend: wholeBackend, own, unaudited: node, ownEngine: anyEngine };
  const narrowed = {
    ...shared,
    backend,
    own: narrowedBackend(own, person),
    unaudited: narrowedBackend(node, person),
    ownEngine: narrowedEngine(anyEngine, person),
  };
  for (const route of routes) {
    const { method, path, sight } = route;
    const parts = sight === "stack" || sight === "route" ? whole : narrowed;
    app.on(method, path, (c) => answerOf(route, c, parts));
  }
  return app;
}

/** The path that selects a route: without version prefix and trailing slash. */
function routePath(request: Request): string {
  const path = apiPath(targetOf(request.url));
  return path.length > 1 && path.endsWith("/") ? path.slice(0, -1) : path;
}

/**
 * Validates a request's path, because the ids and names in it are inserted into requests to the
 * engine and to other nodes.
 * @throws FleetError invalid for a path that the engine or another node could read differently
 */
function checkPath(target: string): void {
  const path = pathOf(target);
  if (!isPlainPath(withoutFolder(path))) throw malformedPath(path);
}

/** Path and query of an absolute URL. */
function targetOf(url: string): string {
  const start = url.indexOf("/", url.indexOf("://") + 3);
  return start < 0 ? "/" : url.slice(start);
}
