import { type Context, Hono } from "hono";
import type { Clock } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { isPlainPath } from "../../base/plain_path.ts";
import type { Random } from "../../base/random.ts";
import { noteRefusedRequest } from "../access/refusals.ts";
import { standingStream } from "../access/standing.ts";
import { asActor } from "../actor.ts";
import type { Backend } from "../backend.ts";
import { errorResponse } from "../error_status.ts";
import { STREAM_HEADER } from "../front/front.ts";
import { apiPath } from "../front/route_choice.ts";
import { dayOfNode, dayOfService } from "./day.ts";
import { personsBody } from "./body.ts";
import { downloadRoutes } from "./downloads.ts";
import { eventStream } from "./event_stream.ts";
import { LimitedFeeds } from "./limited_feeds.ts";
import { feedTables, LiveFeed } from "./live_feed.ts";
import { OtherDashboards } from "./other_dashboards.ts";
import { checkForwarded, checkLive } from "./rights.ts";
import { isSameOrigin, securityHeaders } from "./security.ts";
import { crossSite, sessionRoutes, type Variables } from "./session_routes.ts";
import type { UiSession, UiSessions } from "./sessions.ts";
import { openTerminal, type WebSocketUpgrade } from "./terminal.ts";
import { openTunnel } from "./tunnel.ts";
import { usageOf } from "./usage.ts";
import { withoutFolder } from "../folder_segment.ts";
import { VIEWER_HEADER } from "../sight/hide.ts";
import type { Person } from "../../model/access/person.ts";
import type { DashboardFeature } from "./dashboard_feature.ts";
import { fleetRoutes } from "../routes/fleet_routes.ts";
import type { RouteFeature } from "../routes/route.ts";
import type { OpenLogins } from "./logins.ts";
import { malformedPath } from "../front/front_request.ts";
import { MAX_BODY_BYTES, maxBodyBytes } from "../body_limits.ts";
import { narrowedBackend } from "../sight/limits.ts";

/** A static file of the dashboard, already compressed. */
export interface UiAsset {
  readonly type: string;
  readonly gzip: Uint8Array;
  readonly brotli?: Uint8Array;
}

export interface UiOptions {
  readonly backend: Backend;
  readonly features: readonly (DashboardFeature & RouteFeature)[];
  readonly sessions: UiSessions;
  readonly clock: Clock;
  readonly random: Random;
  /** Whether browsers use https. */
  readonly secure: boolean;
  /** Finds a static file by its path without the leading slash, such as `index.html`. */
  readonly asset: (path: string) => UiAsset | undefined;
  /**
   * Returns a handler for the agent's API that acts as `user`. If the user has an account
   * (`person`), the account's permissions apply.
   */
  readonly api: (user: string, person?: Person) => (request: Request) => Promise<Response>;
  readonly logins: OpenLogins;
  readonly upgrade: WebSocketUpgrade;
}

/**
 * Encoded slashes are refused: this server sees one path segment, but a server behind it could
 * decode them and see several.
 */
const HIDDEN_SLASH = /%2f|%5c/i;
const REGISTRY_LOGIN = "x-registry-auth";
const DATA = /^(application\/(json|vnd\.docker\.[\w.-]+)|text\/plain)\s*(;|$)/;
/** The dashboard's server: page, sessions, live feed, and the API routes that each role may use. */
export function createUi(options: UiOptions): {
  /** `address` is the browser's address. */
  readonly fetch: (request: Request, address?: string) => Promise<Response>;
  readonly routes: readonly { readonly method: string; readonly path: string }[];
  close(): void;
} {
  const { backend, sessions, clock, random } = options;
  const newText = (bytes: number) => random.bytes(bytes).toHex();
  const routes = fleetRoutes(options.features);
  const open = (source: Backend) => new LiveFeed(source, clock, newText(6), options.features);
  const feed = open(backend);
  const limited = new LimitedFeeds(backend, clock, { tables: feedTables(options.features), open });
  const feedOf = ({ person }: UiSession) => person?.hideOthers ? limited.of(person) : feed;
  const backendOf = (c: Context<Variables>) => narrowedBackend(backend, c.get("session").person);
  const others = new OtherDashboards(backend, clock);
  const newer = async (c: Context<Variables>) =>
    (await backendOf(c).read((view) =>
      new Map(options.features.flatMap((one) => [...one.newerImages?.(view) ?? []]))
    )).value;
  const app = new Hono<Variables>();
  app.onError((error) => {
    if (!(error instanceof FleetError)) {
      backend.log("error", `a request of the dashboard failed: ${messageOf(error)}`);
    }
    return errorResponse(error);
  });
  app.notFound((c) => c.json({ message: "page not found" }, 404));
  app.use(async (c, next) => {
    const nonce = newText(16);
    c.set("nonce" as never, nonce as never);
    await next();
    // The runtime creates the response to a WebSocket upgrade, and its headers are immutable.
    if (c.res.status === 101) return;
    for (const [name, value] of Object.entries(securityHeaders(nonce))) {
      if (!c.res.headers.has(name)) c.res.headers.set(name, value);
    }
    if (!c.res.headers.has("cache-control")) c.res.headers.set("cache-control", "no-store");
  });

  for (
    const [path, hear] of options.features.flatMap((one) => Object.entries(one.webhooks ?? {}))
  ) {
    app.post(path, async (c) => {
      await hear(backend, c.req.param(), c.req.raw);
      return c.body(null, 204);
    });
  }

  const logins = options.logins(options);
  sessionRoutes(app, options, logins);
  app.use("/live/*", (c, next) => {
    checkLive(c.get("session"), c.req.method, c.req.path);
    return next();
  });
  downloadRoutes(app, clock, () => newText(16));

  app.get("/live/snapshot", async (c) => compressed(c, await feedOf(c.get("session")).snapshot()));
  app.get("/live/history/:service", async (c) => {
    const id = c.req.param("service");
    const isHidden = c.get("session").person?.hideOthers &&
      !(await backendOf(c).read((view) => view.get("service", id))).value;
    return c.json(isHidden ? [] : feed.history(id));
  });
  // For pages of 0.2.0.
  app.get("/live/newer", async (c) => c.json([...(await newer(c)).keys()]));
  app.get(
    "/live/newer/:service",
    async (c) => c.json({ image: (await newer(c)).get(c.req.param("service")) }),
  );
  app.get(
    "/live/day/node/:id",
    async (c) => c.json(await dayOfNode(backend, c.req.param("id"), c.req.raw.signal)),
  );
  app.get(
    "/live/day/service/:id",
    async (c) => c.json(await dayOfService(backendOf(c), c.req.param("id"), c.req.raw.signal)),
  );
  app.get(
    "/live/usage/:node",
    async (c) => c.json(await usageOf(backendOf(c), c.req.param("node"), c.req.raw.signal)),
  );
  // The pages of 0.2.0 send the bare text.
  app.post("/live/stacks/:name/plan", async (c) => {
    const session = c.get("session");
    const path = `/fleet/stacks/${encodeURIComponent(c.req.param("name"))}/plan`;
    checkForwarded(routes, session, "POST", path);
    const body = JSON.stringify({
      File: await personsBody(c.req.raw, MAX_BODY_BYTES),
      Prune: c.req.query("prune") === "1",
      From: Number(c.req.query("from")) || undefined,
    });
    const init = { method: "POST", body, headers: { "content-type": "application/json" } };
    const answer = await options.api(userOf(session), session.person)(
      new Request(`http://fleet${path}`, init),
    );
    if (!answer.ok) return answer;
    const { Lines: lines, Notes: notes, Missing: missing } = await answer.json();
    return c.json({ lines, notes, missing });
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
  app.get("/live/terminal/:task", (c) => {
    const session = c.get("session");
    if (!isSameOrigin(c.req.raw)) throw crossSite();
    const own = asActor(backend, userOf(session));
    const isStanding = c.get("isStanding");
    return openTerminal(c, { backend: own, session, clock, isStanding, upgrade: options.upgrade });
  });

  app.get("/live/elsewhere", async (c) => {
    const { role, user, person, csrf, expiresAtMs: untilMs } = c.get("session");
    const key = await hashOf(csrf);
    const login = person
      // Send the special role `account`, which older managers do not know and therefore reject.
      // With an ordinary role, an older manager would accept the request but ignore the account's
      // restrictions.
      ? { role: "account" as const, account: person.id, session: person.session ?? "" }
      : { role };
    return c.json(await others.links({ ...login, user, key, untilMs }, c.req.raw.signal));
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

  app.all("/api/*", async (c) => {
    const url = new URL(c.req.url);
    const target = url.pathname.slice("/api".length);
    const session = c.get("session");
    const checked = withoutFolder(target);
    if (!isPlainPath(checked) || HIDDEN_SLASH.test(checked)) {
      throw malformedPath(target);
    }
    const path = apiPath(target);
    try {
      checkForwarded(routes, session, c.req.method, path);
    } catch (error) {
      const { person } = session;
      const own = asActor(backend, userOf(session));
      if (person) noteRefusedRequest(own, person, { method: c.req.method, path }, error);
      throw error;
    }
    // Pass on the registry login header, which an API client can send for a private image.
    const login = c.req.header(REGISTRY_LOGIN);
    const sent = {
      ...(login === undefined ? {} : { [REGISTRY_LOGIN]: login }),
      ...(session.person || session.role === "operator" ? {} : { [VIEWER_HEADER]: "1" }),
    };
    const response = await options.api(userOf(session), session.person)(
      new Request(`http://fleet${target}${url.search}`, {
        method: c.req.method,
        signal: c.req.raw.signal,
        ...(c.req.method === "GET" || c.req.method === "HEAD" ? { headers: sent } : {
          body: await personsBody(c.req.raw, maxBodyBytes(path)),
          headers: { ...sent, "content-type": "application/json" },
        }),
      }),
    );
    const headers = new Headers(response.headers);
    const isStream = headers.has(STREAM_HEADER);
    headers.delete(STREAM_HEADER);
    // Some responses come from other nodes, and a browser must never treat those as the dashboard's
    // own pages or scripts. Serve any unexpected content type as plain binary data.
    if (!DATA.test(headers.get("content-type") ?? "")) {
      headers.set("content-type", "application/octet-stream");
    }
    const body = isStream && response.body
      ? standingStream(clock, c.get("isStanding"), response.body)
      : response.body;
    return new Response(body, { status: response.status, headers });
  });

  // A dashboard page calls this route to check that this manager is up, before the page fails over
  // to it from another manager.
  app.get("/alive", (c) => c.body(null, 204, { "cross-origin-resource-policy": "cross-origin" }));
  app.get("/*", async (c) => {
    const path = c.req.path === "/" ? "index.html" : c.req.path.slice(1);
    const asset = options.asset(path);
    if (!asset) return c.notFound();
    const nonce = c.get("nonce" as never) as string;
    if (path === "index.html") {
      const page = (await inflate(asset.gzip)).replaceAll("{{nonce}}", nonce);
      const origins = await others.origins(c.req.raw.signal);
      return c.html(page, 200, securityHeaders(nonce, origins));
    }
    c.header("content-type", asset.type);
    // Browsers can keep a file for ever if its name contains a hash of the content. Other files can
    // change with the next version.
    const hasHash = /-[0-9A-Za-z]{6,}\.\w+$/.test(path);
    c.header("cache-control", hasHash ? "public, max-age=31536000, immutable" : "max-age=3600");
    c.header("vary", "accept-encoding");
    const accepted = (c.req.header("accept-encoding") ?? "").split(/[\s,;]+/);
    if (asset.brotli && accepted.includes("br")) {
      c.header("content-encoding", "br");
      return c.body(asset.brotli as Uint8Array<ArrayBuffer>);
    }
    if (!accepted.includes("gzip")) return c.body(await inflate(asset.gzip));
    c.header("content-encoding", "gzip");
    return c.body(asset.gzip as Uint8Array<ArrayBuffer>);
  });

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

/** Identifies a session to other managers without revealing its secret. */
async function hashOf(secret: string): Promise<string> {
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(secret));
  return new Uint8Array(hash).toHex().slice(0, 32);
}

/** Returns the name under which the audit log records the session's user. */
function userOf({ user, person }: UiSession): string {
  if (person?.byToken) return user;
  return person ? `${person.name} (dashboard)` : `${user} via dashboard`;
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

async function inflate(gzip: Uint8Array): Promise<string> {
  const stream = new Blob([gzip as Uint8Array<ArrayBuffer>]).stream()
    .pipeThrough(new DecompressionStream("gzip"));
  return await new Response(stream).text();
}
