import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { Engine } from "../adapters/docker/engine.ts";
import { probePort } from "../adapters/host/machine_answers.ts";
import { type AppOptions, createApp } from "../api/app.ts";
import type { Backend } from "../api/backend.ts";
import { requestRoute } from "../api/request_route.ts";
import type { Meter } from "../base/meter.ts";
import type { Tracer } from "../base/tracer.ts";
import { EventHistory } from "../api/events/event_history.ts";
import { tracedApi } from "./tracing.ts";
import type { RunningUi } from "./ui.ts";
import { composeReaderOf } from "./file_reader.ts";
import type { Person } from "../model/access/person.ts";
import { FEATURES } from "./features.ts";
import { fleetRoutes } from "../api/routes/fleet_routes.ts";
import type { OpenLogins } from "../api/ui/logins.ts";
import type { FeatureParts } from "../api/routes/parts.ts";

export type Api = (user: string, person?: Person) => (request: Request) => Promise<Response>;

/** Maximum number of users whose API handlers are cached. */
const MAX_USERS = 64;

/**
 * Creates one API handler per user. The handler enforces the user's rights and records the user's
 * name in the audit log.
 */
export function apiByUser(
  backend: Backend,
  engine: Engine,
  { meter, tracer, ...shown }: Pick<AppOptions, "uiLinks" | "networks"> & FeatureParts & {
    readonly meter: Meter | undefined;
    readonly tracer: Tracer | undefined;
  },
): Api {
  const history = new EventHistory(backend, Date.now, FEATURES);
  const apps = new Map<string, (request: Request) => Promise<Response>>();
  return (user, person) => {
    const key = JSON.stringify([user, person]);
    const known = apps.get(key);
    if (known) return known;
    if (apps.size >= MAX_USERS) apps.clear();
    const made = createApp(backend, (target, init) => engine.raw(target, init), {
      actor: user,
      person,
      history,
      probe: probePort,
      routes: fleetRoutes(FEATURES),
      reader: composeReaderOf(person?.id ?? user),
      ...shown,
    });
    const timed = meter ? measured(made, meter) : made;
    const app = tracer ? tracedApi(timed, tracer) : timed;
    apps.set(key, app);
    return app;
  };
}

type Handler = (request: Request) => Promise<Response>;

function measured(app: Handler, meter: Meter): Handler {
  return async (request) => {
    const started = performance.now();
    const response = await app(request);
    meter.observe("api_request_seconds", (performance.now() - started) / 1000, {
      route: requestRoute(request.url.slice(request.url.indexOf("/", "http://".length))),
      method: request.method,
      status: String(response.status),
    });
    return response;
  };
}

/** Starts the dashboard if it is enabled. The dashboard module is imported lazily. */
export async function startUi(
  { uiAddr, uiCert, uiKey }: AgentOptions,
  backend: Backend,
  api: Api,
  logins: OpenLogins,
): Promise<RunningUi | undefined> {
  if (!uiAddr) return undefined;
  const { serveUi } = await import("./ui.ts");
  const ui = await serveUi({
    address: uiAddr,
    ...(uiCert ? { certFile: uiCert } : {}),
    ...(uiKey ? { keyFile: uiKey } : {}),
    backend,
    api,
    logins,
  });
  backend.log("info", `the dashboard is on ${ui.url}: fleet ui logs you in`);
  return ui;
}
