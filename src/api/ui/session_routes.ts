import type { Context, Hono } from "hono";
import { FleetError } from "../../base/errors.ts";
import { parseJson } from "../../base/parse_json.ts";
import { clientOfToken, isStanding, tokenIn } from "../access/identify.ts";
import { bodyText } from "./body.ts";
import { cookiesOf, endedCookie, isSameOrigin, pageSecretOf, sessionCookie } from "./security.ts";
import type { UiSession } from "./sessions.ts";
import type { LoginParts, Logins, Origin } from "./logins.ts";
import type { Person } from "../../model/access/person.ts";
import { callNode } from "../../model/calls/call_node.ts";
import { DASHBOARD_CALLS } from "../../model/calls/kernel_calls.ts";
import { nodeLink } from "../node_answer.ts";

/** A link under the dashboard's domain: the secret, then the id of the manager that has it. */
const SHARED_LINK = /^([\w-]{43})-([0-9a-z]{25})$/;
/** Anybody can send a link, so only this many questions to other managers are open at a time. */
const MAX_ASKING = 8;

export interface Variables {
  Variables: {
    session: UiSession;
    /**
     * Whether the session or token is still authorized. Streaming responses check this repeatedly.
     */
    isStanding: () => boolean | Promise<boolean>;
  };
  Bindings: {
    /** The browser's address. */
    readonly address: string;
  };
}

interface SessionOptions extends LoginParts {
  /** Whether browsers use https. */
  readonly secure: boolean;
}

/**
 * The size limit for login requests, which are unauthenticated. They only contain one of these: a
 * link, a user name with a password, or a sign-on provider's response.
 */
const MAX_LOG_IN_BYTES = 8_192;
/**
 * The error for a request without the CSRF secret. The session cookie alone proves nothing, because
 * browsers also send it to servers on every other port of the same host.
 */
const COOKIE_ALONE =
  "the cookie alone opens nothing: send the header x-fleet-csrf with every request, with the value of csrf from " +
  "the answer to POST /session; in a browser, log in again with a link of fleet ui";

/**
 * The routes that begin and end sessions, and the middleware that guards all routes that need a
 * session.
 */
export function sessionRoutes(app: Hono<Variables>, options: SessionOptions, logIn: Logins): void {
  const { backend, sessions, clock, secure } = options;
  const fetchLink = linkFetcher(options);

  const about = ({ role, user, person, csrf, expiresAtMs }: UiSession) => ({
    role,
    user,
    ...(person ? { person: shownPerson(person) } : {}),
    csrf,
    expiresAt: expiresAtMs,
    version: backend.build.version,
  });

  const open = async (c: Context<Variables>): Promise<UiSession> => {
    const origin: Origin = { address: c.env?.address ?? "", signal: c.req.raw.signal };
    const { link, name, password, code, answer } = textsIn(
      await bodyText(c.req.raw, MAX_LOG_IN_BYTES),
    );
    if (link !== undefined) return await logIn.byLink(await fetchLink(link, origin.signal), origin);
    if (answer !== undefined) return await logIn.bySignOn(answer, origin);
    if (name !== undefined && password !== undefined) {
      return await logIn.byPassword(name, password, origin, code);
    }
    throw new FleetError("invalid", "a link is needed, or a name with a password");
  };

  /**
   * Returns those session ids from the browser's cookie that this server does not know. The ids may
   * belong to dashboards on other ports of the same host.
   */
  const othersIn = (c: Context<Variables>) =>
    cookiesOf(c.req.header("cookie") ?? null, secure)
      .filter((id) => sessions.find(id) === undefined);

  app.post("/session", async (c) => {
    if (!isSameOrigin(c.req.raw)) throw crossSite();
    const session = await open(c);
    c.header("set-cookie", sessionCookie(session, othersIn(c), { secure, nowMs: clock.now() }));
    return c.json(about(session));
  });
  app.get("/log-in", async (c) => c.json(await logIn.ways()));
  app.post("/log-in/sign-on", async (c) => {
    if (!isSameOrigin(c.req.raw)) throw crossSite();
    return c.json(await logIn.beginSignOn(`${new URL(c.req.header("origin")!).origin}/`));
  });

  const guard = async (c: Context<Variables>, next: () => Promise<void>) => {
    const token = c.req.path.startsWith("/api/")
      ? tokenIn(c.req.header("authorization"))
      : undefined;
    const session = token === undefined ? await sessionOf(c) : await sessionOfToken(token);
    c.set("session", session);
    c.set(
      "isStanding",
      token === undefined
        ? () => sessions.find(session.id) !== undefined
        : () => isStanding(() => clientOfToken(backend, token), session.person),
    );
    await next();
  };
  const sessionOf = async (c: Context<Variables>): Promise<UiSession> => {
    const found = cookiesOf(c.req.header("cookie") ?? null, secure)
      .flatMap((id) => sessions.find(id) ?? []);
    if (found.length === 0) {
      throw new FleetError("unauthorized", "you are not logged in: get a link with fleet ui");
    }
    const secret = pageSecretOf(c.req.raw);
    const session = found.find(({ csrf }) => csrf === secret);
    if (!session) throw new FleetError("forbidden", COOKIE_ALONE);
    if (c.req.method !== "GET" && !isSameOrigin(c.req.raw)) throw crossSite();
    await logIn.confirm(session);
    return session;
  };
  /**
   * Returns a session for a request that carries an API token. Such a request needs neither the
   * cookie nor the CSRF secret, because browsers never attach a token automatically.
   */
  const sessionOfToken = async (token: string): Promise<UiSession> => {
    const { actor, person } = await clientOfToken(backend, token);
    const role = person?.role === "administrator" ? "operator" : "read-only";
    return { id: "", csrf: "", expiresAtMs: 0, user: actor, role, person };
  };
  app.use("/session", guard);
  app.use("/live/*", guard);
  app.use("/api/*", guard);

  app.get("/session", (c) => c.json(about(c.get("session"))));
  app.delete("/session", async (c) => {
    c.header("set-cookie", endedCookie(othersIn(c), secure));
    await logIn.end(c.get("session"), c.req.raw.signal);
    return c.body(null, 204);
  });
}

function shownPerson({ name, role, stacks, hideOthers }: Person) {
  return { name, role, stacks: stacks ?? null, ...(hideOthers && { hideOthers }) };
}

export function crossSite(): FleetError {
  return new FleetError("forbidden", "this request does not come from the dashboard's own page");
}

type Texts = { readonly [K in "link" | "name" | "password" | "code" | "answer"]?: string };

/** The text fields of a login request. @throws FleetError invalid */
function textsIn(body: string): Texts {
  try {
    const value = parseJson(body);
    if (typeof value === "object" && value !== null) {
      return Object.fromEntries(
        Object.entries(value).filter(([, text]) => typeof text === "string"),
      );
    }
  } catch {
    // Invalid JSON falls through to the error below.
  }
  throw new FleetError("invalid", "a link is needed, or a name with a password");
}

/**
 * The dashboard's domain can lead to any manager. The returned function takes a link from the
 * manager that made it, and returns a secret for this one. Other texts are returned unchanged.
 */
function linkFetcher({ backend, sessions }: Pick<LoginParts, "backend" | "sessions">) {
  let asking = 0;
  return async (link: string, signal: AbortSignal): Promise<string> => {
    const [, secret, nodeId] = SHARED_LINK.exec(link) ?? [];
    if (!secret || !nodeId) return link;
    if (nodeId === backend.localState().nodeId) return secret;
    // A worker could answer with any login.
    const isManager = backend.managerState().managers.some((one) => one.nodeId === nodeId);
    if (!isManager || asking >= MAX_ASKING) return link;
    asking++;
    const found = await callNode(nodeLink(backend), nodeId, DASHBOARD_CALLS["dashboard-link"], {
      secret,
    }, { signal })
      .catch(() => undefined).finally(() => asking--);
    return found
      ? sessions.createLink(found.role, found.user, found.continued, found.account)
      : link;
  };
}
