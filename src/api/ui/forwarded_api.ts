/** Passes a page's requests to the agent's API, with the rights of the page's session. */
import type { Context } from "hono";
import type { Clock } from "../../base/clock.ts";
import { isPlainPath } from "../../base/plain_path.ts";
import { noteRefusedRequest } from "../access/refusals.ts";
import { standingStream } from "../access/standing.ts";
import { asActor } from "../backend_wrappers.ts";
import type { Backend } from "../backend.ts";
import { STREAM_HEADER } from "../front/front.ts";
import { apiPath } from "../front/route_choice.ts";
import { personsBody } from "./body.ts";
import { checkForwarded } from "./rights.ts";
import type { Variables } from "./session_routes.ts";
import type { UiSession } from "./sessions.ts";
import { withoutFolder } from "../folder_segment.ts";
import { OUTPUT_LIMITS, type ShownValues } from "../../model/access/shown_values.ts";
import { WHOLE_ANSWER_HEADER } from "../../model/whole_answer.ts";
import { VALUES_HEADER } from "../sight/values.ts";
import { malformedPath } from "../front/front_request.ts";
import { maxBodyBytes } from "../body_limits.ts";
import type { UiOptions } from "./ui_options.ts";
import type { Route } from "../routes/route.ts";

/**
 * Encoded slashes are refused: this server sees one path segment, but a server behind it could
 * decode them and see several.
 */
const HIDDEN_SLASH = /%2f|%5c/i;
const REGISTRY_LOGIN = "x-registry-auth";
const DATA = /^(application\/(json|vnd\.docker\.[\w.-]+)|text\/plain)\s*(;|$)/;

/** Answers a request below `/api`. @throws FleetError if the session may not send it */
export async function forwardToApi(
  c: Context<Variables>,
  options: UiOptions,
  routes: readonly Route[],
): Promise<Response> {
  const url = new URL(c.req.url);
  const target = url.pathname.slice("/api".length);
  const session = c.get("session");
  const checked = withoutFolder(target);
  if (!isPlainPath(checked) || HIDDEN_SLASH.test(checked)) throw malformedPath(target);
  const path = apiPath(target);
  checkAndNote(c, options.backend, routes, path);
  const api = options.api(userOf(session), session.person);
  const response = await api(await apiRequest(c, `http://fleet${target}${url.search}`, path));
  return browserResponse(c, options.clock, response);
}

/** Checks the session's right to a route. The audit log gets the refusals of accounts. */
function checkAndNote(
  c: Context<Variables>,
  backend: Backend,
  routes: readonly Route[],
  path: string,
): void {
  const session = c.get("session");
  try {
    checkForwarded(routes, session, c.req.method, path);
  } catch (error) {
    const { person } = session;
    const own = asActor(backend, userOf(session));
    if (person) noteRefusedRequest(own, person, { method: c.req.method, path }, error);
    throw error;
  }
}

async function apiRequest(c: Context<Variables>, url: string, path: string): Promise<Request> {
  const session = c.get("session");
  // Pass on the registry login header, which an API client can send for a private image.
  const login = c.req.header(REGISTRY_LOGIN);
  const sent = {
    ...(login === undefined ? {} : { [REGISTRY_LOGIN]: login }),
    [VALUES_HEADER]: valuesLimitOf(session),
    [WHOLE_ANSWER_HEADER]: c.req.header(WHOLE_ANSWER_HEADER) ?? "false",
  };
  return new Request(url, {
    method: c.req.method,
    signal: c.req.raw.signal,
    ...(c.req.method === "GET" || c.req.method === "HEAD" ? { headers: sent } : {
      body: await personsBody(c.req.raw, maxBodyBytes(path)),
      headers: { ...sent, "content-type": "application/json" },
    }),
  });
}

/** A token belongs to a program, and not to a page. */
function valuesLimitOf({ person, role }: UiSession): ShownValues {
  if (person?.byToken) return "all";
  return person || role === "operator" ? OUTPUT_LIMITS.page : OUTPUT_LIMITS.readOnlyPage;
}

function browserResponse(c: Context<Variables>, clock: Clock, response: Response): Response {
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
}

/** Returns the name under which the audit log records the session's user. */
export function userOf({ user, person }: UiSession): string {
  if (person?.byToken) return user;
  return person ? `${person.name} (dashboard)` : `${user} via dashboard`;
}
