import { Hono } from "hono";
import { messageOf } from "../base/errors.ts";
import { FleetError } from "../base/errors.ts";
import { isPlainPath } from "../base/plain_path.ts";
import type { Backend } from "./backend.ts";
import { asPerson, engineFor, guardRoutes } from "./access/guard.ts";
import type { Passwords } from "../features/accounts/routes/passwords.ts";
import { asActor } from "./actor.ts";
import { errorResponse } from "./error_status.ts";
import { apiPath, pathOf } from "./front/route_choice.ts";
import { auditRoutes } from "./routes/cluster/audit.ts";
import { containerStartRoute } from "./routes/containers/start.ts";
import { backupRoutes } from "./routes/cluster/backup.ts";
import { doctorRoutes } from "./routes/cluster/doctor.ts";
import type { ProbePort } from "./routes/cluster/doctor.ts";
import { domainRoutes } from "../features/domains/routes/domains.ts";
import { eventRoutes } from "./routes/cluster/events.ts";
import { fileObjectRoutes } from "./routes/services/file_objects.ts";
import { attachmentRoutes } from "./routes/containers/attachments.ts";
import { logRoutes } from "./routes/services/logs.ts";
import { networkPruneRoute } from "./routes/networks/prune.ts";
import { networkRoutes } from "./routes/networks/networks.ts";
import { imageRoutes } from "../features/images/routes/images.ts";
import { registryRoutes } from "../features/images/routes/registries.ts";
import { repoRoutes } from "../features/repos/routes/repos.ts";
import { volumeBackupRoutes } from "../features/volumes/routes/backups.ts";
import { volumeRoutes } from "../features/volumes/routes/volumes.ts";
import { policyRoutes } from "./routes/cluster/policy.ts";
import { nodeRequestRoutes } from "./routes/nodes/node_requests.ts";
import { nodeRoutes } from "./routes/nodes/nodes.ts";
import { serviceRoutes } from "./routes/services/services.ts";
import { stackRoutes } from "./routes/services/stacks.ts";
import { swarmRoutes } from "./routes/cluster/swarm.ts";
import { remoteContainerRoutes } from "./routes/containers/remote_containers.ts";
import { uiRoutes } from "./routes/cluster/ui.ts";
import type { UiLinks } from "./routes/cluster/ui.ts";
import { taskContainerRoute } from "./routes/containers/task_containers.ts";
import { accountRoutes } from "../features/accounts/routes/account.ts";
import { signOnRoutes } from "../features/accounts/routes/sign_on.ts";
import { userRoutes } from "../features/accounts/routes/users.ts";
import { tokenRoutes } from "./routes/cluster/tokens.ts";
import { systemRoutes } from "./routes/cluster/system.ts";
import type { ComposeReader } from "./stacks/compose_reader.ts";
import type { EngineFetch } from "./engine_fetch.ts";
import type { EventHistory } from "./events/event_history.ts";
import { EngineWords } from "./engine_words.ts";
import { inManagersWords } from "./manager_words.ts";
import type { LocalNetworks } from "./local_networks.ts";
import { malformedPath } from "./front/front_request.ts";
import { withoutFolder } from "./folder_segment.ts";
import { VIEWER_HEADER, withinSight } from "./sight/hide.ts";
import type { Person } from "../model/person.ts";

export interface AppOptions {
  /** The name under which the audit log records the user. */
  readonly actor: string;
  /** The user's account; users without an account may do everything. */
  readonly person?: Person | undefined;
  readonly passwords: Passwords;
  /**
   * The most recent cluster events, going back no further than this node's start. All users share
   * this history.
   */
  readonly history: EventHistory;
  /** Returns undefined when no dashboard is served. */
  readonly uiLinks: () => UiLinks | undefined;
  readonly probe: ProbePort;
  readonly reader?: ComposeReader;
  /** Returns undefined outside a cluster. */
  readonly networks: () => LocalNetworks | undefined;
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
  return async (request) => {
    await words.learn();
    try {
      const target = targetOf(request.url);
      words.check(target);
      checkPath(target);
    } catch (error) {
      return words.sign(errorResponse(error));
    }
    const response = await app.fetch(request);
    const role = request.headers.has(VIEWER_HEADER) ? "viewer" : options.person?.role;
    if (role === undefined || request.method !== "GET") return words.sign(response);
    const asked = { backend: node, role, path: routePath(request) };
    return words.sign(await withinSight(response, asked).catch(errorResponse));
  };
}

/** The routes of {@link createApp}, without the path validation. */
export function createRoutes(
  node: Backend,
  anyEngine: EngineFetch,
  words: EngineWords,
  { actor, person, passwords, uiLinks, history, networks, probe, reader }: AppOptions,
): Hono {
  const own = asActor(node, actor);
  const backend = inManagersWords(person ? asPerson(own, person) : own);
  const engine = person ? engineFor(anyEngine, person) : anyEngine;
  const app = new Hono({ getPath: routePath });
  app.onError((error) => {
    if (!(error instanceof FleetError)) {
      backend.log("error", `a request failed: ${messageOf(error)}`);
    }
    return errorResponse(error);
  });
  app.notFound((c) => c.json({ message: "page not found" }, 404));
  if (person) guardRoutes(app, { backend, own, person });
  systemRoutes(app, backend, engine, { networks, words });
  eventRoutes(app, history, engine);
  doctorRoutes(app, backend, probe);
  attachmentRoutes(app, backend, engine);
  containerStartRoute(app, backend, engine);
  networkPruneRoute(app, backend, engine);
  networkRoutes(app, backend, engine);
  swarmRoutes(app, backend);
  logRoutes(app, backend);
  remoteContainerRoutes(app, backend, engine);
  taskContainerRoute(app, engine);
  tokenRoutes(app, backend);
  policyRoutes(app, backend);
  imageRoutes(app, backend);
  registryRoutes(app, backend, engine);
  domainRoutes(app, backend);
  repoRoutes(app, backend);
  volumeRoutes(app, backend, own);
  volumeBackupRoutes(app, backend);
  backupRoutes(app, backend);
  auditRoutes(app, backend);
  uiRoutes(app, uiLinks, actor, person);
  userRoutes(app, backend, passwords);
  accountRoutes(app, backend, passwords, person);
  signOnRoutes(app, backend);
  nodeRequestRoutes(app, backend);
  nodeRoutes(app, backend);
  serviceRoutes(app, backend, engine);
  stackRoutes(app, backend, { actor, person, reader });
  fileObjectRoutes(app, backend, "secret");
  fileObjectRoutes(app, backend, "config");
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
