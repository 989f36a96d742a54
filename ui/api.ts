import { withoutRpcCode } from "@/src/base/rpc_code.ts";
import { globMatcher } from "@/src/base/glob.ts";
import type { Role } from "@/src/model/access/roles.ts";
import type { Action } from "@/src/model/app_verdict.ts";
import { WHOLE_ANSWER_HEADER } from "@/src/model/whole_answer.ts";

/** The current browser session, as fleet's API returns it. */
export interface Session {
  readonly role: "operator" | "read-only";
  readonly user: string;
  /**
   * The account of the logged-in person, if there is one. `stacks` are patterns for the names of
   * the stacks that the person may change; null means all.
   */
  readonly person?: {
    readonly name: string;
    readonly role: Role;
    readonly stacks: readonly string[] | null;
    /** Set if the person also sees only these stacks. */
    readonly hideOthers?: true;
  };
  readonly csrf: string;
  readonly expiresAt: number;
  readonly version: string;
}

/** A refused request, with the agent's message. */
export class ApiFailure extends Error {
  override readonly name = "ApiFailure";
  constructor(readonly status: number, message: string) {
    super(withoutRpcCode(message));
  }
}

/**
 * Storage key for the session's secret. Every request must include this secret as well as the
 * cookie. The cookie alone is not enough, because browsers also send it to other servers on the
 * agent's host, whatever their port. The secret can only be read by same-origin pages. It is shared
 * by all tabs and survives a reload.
 */
const SECRET = "session";

let session: Session | undefined;

export function currentSession(): Session | undefined {
  return session;
}

/** Calls `changed` when another tab has logged in or out. */
export function onOtherTab(changed: () => void): void {
  addEventListener("storage", ({ key }) => {
    if (key === SECRET || key === null) changed();
  });
}

/** Whether this browser still stores the secret of a session. A log-out in any tab removes it. */
export function hasSecret(): boolean {
  return localStorage.getItem(SECRET) !== null;
}

export function isOperator(): boolean {
  return session?.role === "operator";
}

/** Whether the session is that of an account that sees only its own apps. */
export const isLimited = (): boolean => session?.person?.hideOthers === true;

/** True if the session may not change anything. */
export function isReadOnly(): boolean {
  return !isOperator() && (session?.person?.role ?? "viewer") === "viewer";
}

/**
 * True if the session may restart, scale and roll back the services of `stack`. An empty `stack`
 * stands for the services that belong to no stack.
 */
export function mayMaintain(stack: string): boolean {
  return isOperator() || (session?.person?.role === "maintainer" && covers(stack)) ||
    mayDeploy(stack);
}

/** Whether the session may change the given stack, or at least one stack if none is given. */
export function mayDeploy(stack?: string): boolean {
  return isOperator() ||
    (session?.person?.role === "deployer" && (stack === undefined || covers(stack)));
}

const MAY: Readonly<Record<Role, (stack: string) => boolean>> = {
  viewer: () => true,
  maintainer: mayMaintain,
  deployer: mayDeploy,
  administrator: isOperator,
};

/** Of the actions with each label, the first that the session may use. */
export function allowedActions(actions: readonly Action[]): Action[] {
  const allowed = actions.filter(({ Role, Stack = "" }) => MAY[Role](Stack));
  return [...Map.groupBy(allowed, ({ Label }) => Label).values()].map(([first]) => first!);
}

const covers = (stack: string): boolean => {
  const { stacks = null } = session?.person ?? {};
  return stacks === null || (stack !== "" && stacks.some((one) => globMatcher(one)(stack)));
};

/** Whether the URL is a link from `fleet ui`. */
export function hasLink(): boolean {
  return LINK.test(location.hash);
}
/** Matches a log-in link. The optional suffix is the page to open after logging in. */
const LINK = /^#link=([\w-]+)(\/.*)?$/;

/**
 * Returns this browser's session, if there is one. If the URL contains a log-in link or a response
 * from the single sign-on provider, these credentials are removed from the URL and used to start a
 * new session.
 */
export async function openSession(): Promise<Session | undefined> {
  const answer = providersAnswer();
  if (answer !== undefined) return await logIn({ answer });
  const [, link, page] = LINK.exec(location.hash) ?? [];
  if (link === undefined) return await storedSession();
  history.replaceState(null, "", page ? `/#${page}` : "/");
  try {
    return await openLink(link);
  } catch (error) {
    // Another tab may have used the link, in which case this browser already has a session.
    const stored = isLoggedOut(error) ? await storedSession() : undefined;
    if (stored) return stored;
    throw error;
  }
}

/** Storage key for the `state` of a single sign-on login that this tab has begun. */
const STATE = "sign-on";

/** Opens the login page of the single sign-on provider, which redirects back to the dashboard. */
export async function toProvider(): Promise<void> {
  const { url, state } = await send<{ url: string; state: string }>("POST", "/log-in/sign-on");
  sessionStorage.setItem(STATE, state);
  location.assign(url);
}

/**
 * Returns the query string of the single sign-on provider's redirect to this page. Returns
 * undefined if there was no such redirect, or if this tab did not start the login.
 */
function providersAnswer(): string | undefined {
  const { search } = location;
  const state = new URLSearchParams(search).get("state");
  if (state === null) return undefined;
  history.replaceState(null, "", `/${location.hash}`);
  const asked = sessionStorage.getItem(STATE);
  sessionStorage.removeItem(STATE);
  return state === asked ? search : undefined;
}

/** Logs in with a one-time link. @throws ApiFailure when it was used before, or has expired */
export const openLink = (link: string): Promise<Session> => logIn({ link });

/** Begins a session. @throws ApiFailure */
export async function logIn(
  proof: { link: string } | { answer: string } | { name: string; password: string; code: string },
): Promise<Session> {
  session = await send<Session>("POST", "/session", proof);
  localStorage.setItem(SECRET, session.csrf);
  return session;
}

async function storedSession(): Promise<Session | undefined> {
  session = undefined;
  const secret = localStorage.getItem(SECRET);
  if (secret === null) return undefined;
  try {
    session = await getJson<Session>("/session");
  } catch (error) {
    if (!isLoggedOut(error)) throw error;
    // Remove the stored secret, unless another tab has logged in meanwhile and replaced it.
    if (localStorage.getItem(SECRET) === secret) localStorage.removeItem(SECRET);
  }
  return session;
}

export async function closeSession(): Promise<void> {
  await send("DELETE", "/session").finally(() => localStorage.removeItem(SECRET));
  session = undefined;
}

/**
 * Whether the error means that the agent refused the session or log-in link. Use this only for
 * requests that need no particular role. For other requests, a 403 can also mean insufficient
 * permissions.
 */
export function isLoggedOut(error: unknown): boolean {
  return error instanceof ApiFailure && (error.status === 401 || error.status === 403);
}

/** The CSRF header, which proves that the request comes from this page. */
function proof(): Record<string, string> {
  const secret = localStorage.getItem(SECRET);
  return secret === null ? {} : { "x-fleet-csrf": secret };
}

export async function getJson<T>(path: string, signal?: AbortSignal): Promise<T> {
  const response = await get(path, signal);
  return await response.json() as T;
}

/** Sends a GET request and returns the response. @throws ApiFailure */
export async function get(path: string, signal?: AbortSignal): Promise<Response> {
  const response = await fetch(path, {
    credentials: "same-origin",
    headers: { [WHOLE_ANSWER_HEADER]: "true", ...proof() },
    ...(signal ? { signal } : {}),
  });
  if (!response.ok) throw await failureOf(response);
  return response;
}

const NO_ANSWER =
  "The connection was lost, but the request may have arrived. Check its effect before you repeat it.";

/** Sends a write request, such as POST or DELETE. @throws ApiFailure */
export async function send<T>(method: string, path: string, body?: unknown): Promise<T> {
  const response = await fetch(path, {
    method,
    credentials: "same-origin",
    headers: { "content-type": "application/json", ...proof() },
    ...(body === undefined ? {} : { body: typeof body === "string" ? body : JSON.stringify(body) }),
  }).catch((cause: unknown) => {
    throw new Error(NO_ANSWER, { cause });
  });
  if (!response.ok) throw await failureOf(response);
  const text = await response.text();
  return (text === "" ? undefined : JSON.parse(text)) as T;
}

/** The error for a refused request, with the agent's message if there is one. */
export async function failureOf(response: Response): Promise<ApiFailure> {
  const text = await response.text().catch(() => "");
  try {
    const { message } = JSON.parse(text) as { message?: string };
    if (message) return new ApiFailure(response.status, message);
  } catch {
    // The body is not the agent's JSON error, so use the raw text as the message.
  }
  return new ApiFailure(response.status, text.slice(0, 300) || `status ${response.status}`);
}
