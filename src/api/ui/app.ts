import { type Context, Hono } from "hono";
import { FleetError, messageOf } from "../../base/errors.ts";
import { DASHBOARD_HEADER } from "../../model/cluster/dashboard.ts";
import { asActor } from "../backend_wrappers.ts";
import type { Backend } from "../backend.ts";
import { errorResponse } from "../error_status.ts";
import { dayOfNode, dayOfService } from "./day.ts";
import { eventStream } from "./event_stream.ts";
import { LimitedFeeds } from "./limited_feeds.ts";
import { feedTables, LiveFeed } from "./live_feed.ts";
import { OtherDashboards } from "./other_dashboards.ts";
import { isSameOrigin, securityHeaders } from "./security.ts";
import { crossSite, sessionRoutes, type Variables } from "./session_routes.ts";
import type { UiSession } from "./sessions.ts";
import { openTerminal } from "./terminal.ts";
import { openTunnel } from "./tunnel.ts";
import { usageOf } from "./usage.ts";
import { fleetRoutes } from "../routes/fleet_routes.ts";
import { narrowedBackend } from "../sight/limits.ts";
import type { UiOptions } from "./ui_options.ts";
import { forwardToApi, userOf } from "./forwarded_api.ts";
import { downloadRoutes } from "./downloads.ts";
import { checkLive } from "./rights.ts";
import { pageRoutes } from "./page_routes.ts";

/** The dashboard's server: page, sessions, live feed, and the API routes that each role may use. */
export function createUi(options: UiOptions): {
  /** `address` is the browser's address. */
  readonly fetch: (request: Request, address?: string) => Promise<Response>;
  readonly routes: readonly { readonly method: string; readonly path: string }[];
  close(): void;
} {
  const { backend, clock, random } = options;
  const newText = (bytes: number) => random.bytes(bytes).toHex();
  const routes = fleetRoutes(options.features);
  const open = (source: Backend) => new LiveFeed(source, clock, newText(6), options.features);
  const feed = open(backend);
  const limited = new LimitedFeeds(backend, clock, { tables: feedTables(options.features), open });
  const others = new OtherDashboards(backend, clock);
  const app = guardedApp(backend, () => newText(16));
  webhookRoutes(app, options);
  const logins = options.logins(options);
  sessionRoutes(app, options, logins);
  app.use("/live/*", (c, next) => {
    checkLive(c.get("session"), c.req.method, c.req.path);
    return next();
  });
  downloadRoutes(app, clock, () => newText(16));
  feedRoutes(app, options, feed, limited);
  newerImageRoute(app, options);
  usageRoutes(app, backend);
  socketRoutes(app, options);
  app.get("/live/elsewhere", async (c) => c.json(await linksElsewhere(c, others)));
  app.all("/api/*", (c) => forwardToApi(c, options, routes));
  pageRoutes(app, options, others);
  return {
    fetch: async (request, address = "") => await app.fetch(request, { address }),
    routes: app.routes,
    close: () => {
      logins.close();
      feed.close();
      limited.close();
    },
  };
}

/** An app without routes, which gives errors their status and all answers the security headers. */
function guardedApp(backend: Backend, newNonce: () => string): Hono<Variables> {
  const app = new Hono<Variables>();
  app.onError((error) => {
    if (!(error instanceof FleetError)) {
      backend.log("error", `a request of the dashboard failed: ${messageOf(error)}`);
    }
    return errorResponse(error);
  });
  app.notFound((c) => c.json({ message: "page not found" }, 404, { [DASHBOARD_HEADER]: "true" }));
  app.use(async (c, next) => {
    const nonce = newNonce();
    c.set("nonce" as never, nonce as never);
    await next();
    // The runtime creates the response to a WebSocket upgrade, and its headers are immutable.
    if (c.res.status === 101) return;
    for (const [name, value] of Object.entries(securityHeaders(nonce))) {
      if (!c.res.headers.has(name)) c.res.headers.set(name, value);
    }
    if (!c.res.headers.has("cache-control")) c.res.headers.set("cache-control", "no-store");
  });
  return app;
}

function webhookRoutes(app: Hono<Variables>, { backend, features }: UiOptions): void {
  const webhooks = features.flatMap((feature) => Object.entries(feature.webhooks ?? {}));
  for (const [path, hear] of webhooks) {
    app.post(path, async (c) => {
      await hear(backend, c.req.param(), c.req.raw);
      return c.body(null, 204);
    });
  }
}

/** The backend as the session's person may see it. */
const backendOf = (c: Context<Variables>, backend: Backend): Backend =>
  narrowedBackend(backend, c.get("session").person);

function feedRoutes(
  app: Hono<Variables>,
  { backend, sessions, clock }: UiOptions,
  feed: LiveFeed,
  limited: LimitedFeeds,
): void {
  const feedOf = ({ person }: UiSession) => person?.hideOthers ? limited.of(person) : feed;
  app.get("/live/snapshot", async (c) => compressed(c, await feedOf(c.get("session")).snapshot()));
  app.get("/live/history/:service", async (c) => {
    const id = c.req.param("service");
    const isHidden = c.get("session").person?.hideOthers &&
      !(await backendOf(c, backend).read((view) => view.get("service", id))).value;
    return c.json(isHidden ? [] : feed.history(id));
  });
  app.get("/live/stream", (c) => {
    const { id } = c.get("session");
    return eventStream({
      feed: feedOf(c.get("session")),
      clock,
      from: c.req.header("last-event-id") ?? c.req.query("from") ?? "",
      valid: () => sessions.find(id) !== undefined,
      signal: c.req.raw.signal,
    });
  });
}

function newerImageRoute(app: Hono<Variables>, { backend, features }: UiOptions): void {
  app.get("/live/newer/:service", async (c) => {
    const { value: images } = await backendOf(c, backend).read((view) =>
      new Map(features.flatMap((feature) => [...feature.newerImages?.(view) ?? []]))
    );
    return c.json({ image: images.get(c.req.param("service")) });
  });
}

function usageRoutes(app: Hono<Variables>, backend: Backend): void {
  app.get(
    "/live/day/node/:id",
    async (c) => c.json(await dayOfNode(backend, c.req.param("id"), c.req.raw.signal)),
  );
  app.get(
    "/live/day/service/:id",
    async (c) =>
      c.json(await dayOfService(backendOf(c, backend), c.req.param("id"), c.req.raw.signal)),
  );
  app.get(
    "/live/usage/:node",
    async (c) =>
      c.json(await usageOf(backendOf(c, backend), c.req.param("node"), c.req.raw.signal)),
  );
}

/** The routes that open a WebSocket. */
function socketRoutes(app: Hono<Variables>, options: UiOptions): void {
  const { backend, sessions, clock } = options;
  app.get("/live/terminal/:task", (c) => {
    const session = c.get("session");
    if (!isSameOrigin(c.req.raw)) throw crossSite();
    const own = asActor(backend, userOf(session));
    const isStanding = c.get("isStanding");
    return openTerminal(c, { backend: own, session, clock, isStanding, upgrade: options.upgrade });
  });
  app.get("/live/tunnel", (c) => {
    if (!isSameOrigin(c.req.raw)) throw crossSite();
    const { id, csrf } = c.get("session");
    const headers = { cookie: c.req.header("cookie") ?? "", "x-fleet-csrf": csrf };
    return openTunnel(c, {
      path: c.req.query("path") ?? "",
      protocol: `fleet.${csrf}`,
      clock,
      upgrade: options.upgrade,
      valid: () => sessions.find(id) !== undefined,
      answer: async (path, signal) =>
        await app.fetch(new Request(new URL(path, c.req.url), { headers, signal })),
    });
  });
}

/** Links that continue this session at the dashboards of the other managers. */
async function linksElsewhere(c: Context<Variables>, others: OtherDashboards) {
  const { role, user, person, csrf, expiresAtMs: untilMs } = c.get("session");
  const key = await hashOf(csrf);
  const login = person
    ? { role: "account" as const, account: person.id, session: person.session ?? "" }
    : { role };
  return await others.links({ ...login, user, key, untilMs }, c.req.raw.signal);
}

/** Identifies a session to other managers without revealing its secret. */
async function hashOf(secret: string): Promise<string> {
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(secret));
  return new Uint8Array(hash).toHex().slice(0, 32);
}

/** Answers with JSON. A long answer is compressed if the browser supports gzip. */
function compressed(c: Context<Variables>, value: unknown): Response {
  const text = JSON.stringify(value);
  if (text.length < 8_192 || !(c.req.header("accept-encoding") ?? "").includes("gzip")) {
    return c.body(text, 200, { "content-type": "application/json" });
  }
  const body = new Blob([text]).stream().pipeThrough(new CompressionStream("gzip"));
  return c.body(body, 200, { "content-type": "application/json", "content-encoding": "gzip" });
}
