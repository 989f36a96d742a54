import { SESSION_LIFE_MS, type UiRole, type UiSession } from "./sessions.ts";
import { type Access, fitsPath } from "../access/actions.ts";

/** The maximum number of session ids stored in a cookie, or checked for one request. */
const MAX_IDS = 4;
/** Separates the ids in a cookie; no id contains it. */
const SEPARATOR = ".";

/** Over TLS, the prefix `__Host-` prevents any other host from setting this cookie. */
function cookieName(secure: boolean): string {
  return secure ? "__Host-fleet-session" : "fleet-session";
}

/**
 * The cookie for a new session. Browsers do not separate cookies by port, so dashboards on other
 * ports (behind `ssh -L`, for example) share this cookie. The cookie must therefore preserve
 * `others`, the session ids of those dashboards.
 */
export function sessionCookie(
  session: UiSession,
  others: readonly string[],
  { secure, nowMs }: { readonly secure: boolean; readonly nowMs: number },
): string {
  const ownMs = session.expiresAtMs - nowMs;
  const ids = [session.id, ...others].slice(0, MAX_IDS);
  return cookieText(ids, secure, others.length > 0 ? SESSION_LIFE_MS : ownMs);
}

/**
 * Returns the cookie to set after a log-out. It keeps `others`, the session ids of other
 * dashboards.
 */
export function endedCookie(others: readonly string[], secure: boolean): string {
  return cookieText(others, secure, others.length > 0 ? SESSION_LIFE_MS : 0);
}

function cookieText(ids: readonly string[], secure: boolean, lifeMs: number): string {
  const value = ids.join(SEPARATOR);
  const seconds = Math.floor(lifeMs / 1000);
  return `${cookieName(secure)}=${value}; Path=/; HttpOnly; SameSite=Strict; Max-Age=${seconds}${
    secure ? "; Secure" : ""
  }`;
}

/**
 * Session ids in a `Cookie` header. One cookie can contain several, and a server on another port of
 * this machine can set a second cookie of the same name.
 */
export function cookiesOf(header: string | null, secure: boolean): readonly string[] {
  const name = `${cookieName(secure)}=`;
  return (header ?? "").split(/;\s*/).filter((part) => part.startsWith(name))
    .flatMap((part) => part.slice(name.length).split(SEPARATOR))
    .filter((id) => /^[\w-]{1,64}$/.test(id)).slice(0, MAX_IDS);
}

/**
 * The request's CSRF secret, which only the logged-in page knows. A page cannot set headers on a
 * WebSocket, so WebSocket requests carry the secret in the protocol name.
 */
export function pageSecretOf({ headers }: Request): string | undefined {
  return headers.get("x-fleet-csrf") ??
    headers.get("sec-websocket-protocol")?.match(/^fleet\.([\w-]+)$/)?.[1];
}

/**
 * Returns headers that allow content from this server only, and no inline code. `nonce` permits the
 * style sheets that the terminal creates at run time. `origins` lists the other managers'
 * dashboards. The page may connect to those dashboards, because it probes them before failing over.
 */
export function securityHeaders(
  nonce: string,
  origins: readonly string[] = [],
): Record<string, string> {
  return {
    "content-security-policy": [
      "default-src 'none'",
      "script-src 'self'",
      `style-src 'self' 'nonce-${nonce}'`,
      "img-src 'self' data:",
      "font-src 'self'",
      ["connect-src 'self'", ...origins].join(" "),
      "manifest-src 'self'",
      "base-uri 'none'",
      "form-action 'none'",
      "frame-ancestors 'none'",
      "require-trusted-types-for 'script'",
    ].join("; "),
    "x-content-type-options": "nosniff",
    "x-frame-options": "DENY",
    "referrer-policy": "no-referrer",
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    "permissions-policy": "camera=(), microphone=(), geolocation=()",
  };
}

/** Whether the request comes from this server's own page, according to the browser. */
export function isSameOrigin({ headers, url }: Request): boolean {
  const origin = headers.get("origin");
  // HTTP/2, which browsers use over TLS, has no Host header: the host is in the URL.
  const host = headers.get("host") ?? new URL(url).host;
  const site = headers.get("sec-fetch-site");
  if (site !== null && site !== "same-origin") return false;
  if (origin === null) return false;
  try {
    return new URL(origin).host === host;
  } catch {
    return false;
  }
}

/** Docker's routes that every session can read. Operators can also use those in `CHANGE`. */
const READ = [
  /^\/services(\/[^/]+(\/logs)?)?$/,
  /^\/tasks(\/[^/]+(\/logs)?)?$/,
  /^\/nodes(\/[^/]+)?$/,
  /^\/networks\/[^/]+$/,
  /^\/info$/,
  /^\/events$/,
];
const CHANGE: Readonly<Record<string, readonly RegExp[]>> = {
  GET: [/^\/configs\/[^/]+$/],
  POST: [
    /^\/(services|nodes)\/[^/]+\/update$/,
    /^\/(secrets|configs|networks)\/create$/,
  ],
  DELETE: [
    /^\/(services|nodes|secrets|configs|networks)\/[^/]+$/,
  ],
};

/** Whether `role` may send this request to the agent's API. */
export function mayPass(
  routes: readonly Access[],
  role: UiRole | "account",
  method: string,
  path: string,
): boolean {
  const ranks = ["read-only", "operator", "account"];
  const isDeclared = routes.some((route) =>
    route.dashboard && ranks.indexOf(route.dashboard) <= ranks.indexOf(role) &&
    route.method === method && fitsPath(route.path.replace("{.+}", ""), path)
  );
  if (isDeclared) return true;
  if (method === "GET" && READ.some((route) => route.test(path))) return true;
  return role !== "read-only" && (CHANGE[method] ?? []).some((route) => route.test(path));
}
