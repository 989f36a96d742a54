import { withoutRpcCode } from "../base/rpc_code.ts";
import { keepAbortable } from "../base/abortable.ts";
import { causeSuffix, type ErrorKind, FleetError } from "../base/errors.ts";
import { trustMachineAuthorities, unixHttpClient } from "../base/outgoing.ts";
import { close, type Duplex } from "../base/duplex.ts";
import { type ClientTls, tlsOptions } from "./client_tls.ts";
import type { UpgradedConnection } from "./http_upgrade.ts";
import { header } from "../base/http/head.ts";
import { type HttpRequest, requestOverSocket } from "./socket_request.ts";
import { WHOLE_ANSWER_HEADER } from "../model/whole_answer.ts";
import { RANGES_HEADER } from "../model/ports/port_ranges.ts";
import { DASHBOARD_HEADER } from "../model/cluster/dashboard.ts";
import { dashboardPortError, handshakeError } from "./wrong_port.ts";

export const DEFAULT_SOCKET = "/run/fleet/fleet.sock";
export const DEFAULT_HOST = `unix://${DEFAULT_SOCKET}`;

/**
 * Matches `docker swarm` commands in error messages, so that the CLI can suggest fleet's
 * equivalents.
 */
const DOCKERS_COMMANDS = /"docker swarm (init|join|leave|unlock)"/g;

/** An error response of the agent, with its message and HTTP status. */
export class ApiError extends FleetError {
  readonly status: number;
  constructor(status: number, message: string) {
    super(kindOfStatus(status), message.replace(DOCKERS_COMMANDS, '"fleet $1"'));
    this.status = status;
  }
}

/** For the `catch` of a request: turns a 404 into undefined, and throws every other error again. */
export function ignoreMissing(error: unknown): undefined {
  if (!(error instanceof ApiError && error.status === 404)) throw error;
}

/**
 * Thrown when the agent cannot be reached or sends no response. If the agent refuses a request, the
 * error is an {@link ApiError}.
 */
export class ConnectError extends FleetError {
  constructor(message: string, options?: { cause?: unknown }) {
    super("unavailable", message, options);
  }
}

/** Whether a request can succeed later, for example after a restart or an election. */
export const isPassing = (error: unknown): boolean =>
  error instanceof ConnectError || (error instanceof ApiError && error.status >= 500);

export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

export interface RequestOptions {
  readonly query?: Query;
  readonly body?: unknown;
  /** A raw request body, for data that is not JSON. */
  readonly bytes?: Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/**
 * The CLI's client for the agent's API. A request throws an ApiError if the agent refuses it, and a
 * ConnectError if there is no response.
 */
export interface ApiClient {
  /** The agent's address, as `--host` takes it. */
  readonly host: string;
  /** The API token that each request carries, if any. */
  readonly token?: string | undefined;
  get<T>(path: string, options?: RequestOptions): Promise<T>;
  post<T>(path: string, options?: RequestOptions): Promise<T>;
  remove(path: string, options?: RequestOptions): Promise<void>;
  /** The body of a GET request's answer, as it arrives. The caller must begin to read it. */
  stream(path: string, options?: RequestOptions): Promise<AsyncIterable<Uint8Array>>;
  /** Returns the response with its body unread. It loads `fetch`, which slows a short command. */
  request(method: string, path: string, options?: RequestOptions): Promise<Response>;
  /**
   * Upgrades a request to a two-way connection, like attach and exec in Docker's API. The caller
   * closes the connection.
   */
  upgradeConnection(path: string, body: unknown): Promise<UpgradedConnection>;
  /** Opens a connection without sending anything; the caller closes it. */
  dial(): Promise<Duplex>;
  /**
   * Whether an agent answers.
   * @throws ConnectError when this user may not open the agent's socket
   */
  ping(): Promise<boolean>;
  close(): void;
}

/** Marks a response as possibly stale: a majority of the managers has not confirmed it. */
const STALE_HEADER = "fleet-stale";
/** On a worker's refusal: the hosts of its managers. */
const MANAGERS_HEADER = "fleet-managers";

export type Send = (
  url: string,
  init: RequestInit & { readonly client?: Deno.HttpClient },
) => Promise<Response>;

/**
 * Returns a client for the agent at `unix:///path` or `tcp://host:port`. The client connects on its
 * first request.
 * - `tls` supplies the credentials, for TCP only. "none" means plain HTTP, for a Docker Engine that
 *   listens on TCP without TLS.
 * - `onStale` is called for every response that may be out of date.
 * - `send` sends all requests, so that code inside the agent can get responses without a connection.
 * - `shown` is the agent's address as error messages print it.
 * @throws FleetError invalid
 */
export function connect(
  host: string,
  tls?: (() => ClientTls) | "none",
  onStale: () => void = () => {},
  send?: Send,
  shown = host,
): ApiClient {
  const parsed = parseHost(host);
  const isPlain = tls === "none";
  const target = isPlain ? { ...parsed, base: parsed.base.replace(/^https:/, "http:") } : parsed;
  const { socket } = target;
  const credentials = isPlain ? undefined : tls;
  // Deno's types mark fetch's `client` option and the unix transport as unstable, but both work at
  // run time without an `--unstable` flag.
  let http = socket === undefined && !isPlain ? tlsClient(credentials) : undefined;

  const token = target.socket === undefined ? credentials?.().token : undefined;

  function httpRequest(method: string, path: string, options: RequestOptions): HttpRequest {
    const { query, body, bytes, signal } = options;
    const headers = {
      [WHOLE_ANSWER_HEADER]: "true",
      ...options.headers,
      ...(method === "GET" && path.startsWith("/services") && { [RANGES_HEADER]: "true" }),
      ...(body !== undefined && { "Content-Type": "application/json" }),
      ...(token !== undefined && { Authorization: `Bearer ${token}` }),
    };
    return {
      method,
      url: `${target.base}${path}${queryText(query)}`,
      headers,
      ...(body !== undefined && { body: JSON.stringify(body) }),
      ...(bytes !== undefined && { body: bytes.slice() }),
      ...(signal && { signal }),
    };
  }

  function unanswered(method: string, { signal }: RequestOptions, error: unknown): never {
    signal?.throwIfAborted();
    throw connectError(shown, error, method !== "GET" && method !== "HEAD");
  }

  async function request(method: string, path: string, options: RequestOptions = {}) {
    // Creating the client reads the system's certificates, and local commands do not need it.
    if (socket !== undefined) http ??= unixHttpClient(socket);
    const { url, headers, ...init } = httpRequest(method, path, options);
    const response = await (send ?? fetch)(url, {
      ...init,
      headers: new Headers(headers),
      ...(http && { client: http }),
    }).catch((error) => unanswered(method, options, error));
    if (options.signal) keepAbortable(response);
    if (response.headers.get(STALE_HEADER) === "true") onStale();
    if (response.ok) return response;
    const managers = response.headers.get(MANAGERS_HEADER);
    const text = await response.text();
    if (response.headers.has(DASHBOARD_HEADER)) throw dashboardPortError(shown);
    throw refusal(method, path, { status: response.status, text, managers });
  }

  async function stream(method: string, path: string, options: RequestOptions = {}) {
    if (socket === undefined || send) {
      return (await request(method, path, options)).body ?? noBytes();
    }
    const answer = await requestOverSocket(socket, httpRequest(method, path, options))
      .catch((error) => unanswered(method, options, error));
    if (header(answer, STALE_HEADER) === "true") onStale();
    if (answer.status < 300) return answer.body;
    const text = await wholeText(method, options, answer.body);
    const managers = header(answer, MANAGERS_HEADER);
    throw refusal(method, path, { status: answer.status, text, managers });
  }

  async function wholeText(
    method: string,
    options: RequestOptions,
    body: AsyncIterable<Uint8Array>,
  ): Promise<string> {
    const decoder = new TextDecoder();
    let text = "";
    try {
      for await (const bytes of body) text += decoder.decode(bytes, { stream: true });
    } catch {
      unanswered(method, options, "the connection ended before the answer did");
    }
    return text + decoder.decode();
  }

  async function answerText(method: string, path: string, options: RequestOptions = {}) {
    return await wholeText(method, options, await stream(method, path, options));
  }

  async function json<T>(method: string, path: string, options?: RequestOptions): Promise<T> {
    const text = await answerText(method, path, options);
    try {
      return (text === "" ? undefined : JSON.parse(text)) as T;
    } catch (cause) {
      throw new FleetError("internal", `${method} ${path}: the answer is not JSON`, { cause });
    }
  }

  async function dial(): Promise<Duplex> {
    const { dial } = await import("./http_upgrade.ts");
    return await dial({ ...target, ...(credentials ? { tls: credentials() } : {}) }).catch(
      (error) => {
        throw connectError(shown, error);
      },
    );
  }

  return {
    host,
    token,
    request,
    stream: (path, options) => stream("GET", path, options),
    dial,
    get: (path, options) => json("GET", path, options),
    post: (path, options) => json("POST", path, options),
    remove: async (path, options) => void await answerText("DELETE", path, options),
    upgradeConnection: (path, body) => upgradeConnection(dial, { path, body, token }),
    ping: () => ping(request),
    close: () => http?.close(),
  };
}

async function* noBytes(): AsyncGenerator<Uint8Array> {}

async function upgradeConnection(
  dial: () => Promise<Duplex>,
  { path, body, token }: { path: string; body: unknown; token: string | undefined },
): Promise<UpgradedConnection> {
  const { requestUpgrade } = await import("./http_upgrade.ts");
  const connection = await dial();
  let kept = false;
  try {
    const answer = await requestUpgrade(connection, path, body, token);
    if (answer.kind === "refused") {
      throw new ApiError(answer.status, refusalText(answer.status, answer.text));
    }
    kept = true;
    return answer;
  } finally {
    if (!kept) close(connection);
  }
}

/** Whether an agent answers, even with an error. */
async function ping(request: ApiClient["request"]): Promise<boolean> {
  try {
    const response = await request("GET", "/_ping");
    await response.body?.cancel();
    return true;
  } catch (error) {
    if (error instanceof ApiError) return true;
    if (error instanceof ConnectError && !isPermission(error.cause)) return false;
    throw error;
  }
}

function tlsClient(tls: (() => ClientTls) | undefined): Deno.HttpClient {
  if (!tls) throw new FleetError("invalid", "TCP hosts need FLEET_CERT_PATH");
  const credentials = tls();
  if (credentials.ca === undefined) trustMachineAuthorities();
  return Deno.createHttpClient(tlsOptions(credentials));
}

/** Parses a `--host` value. @throws FleetError invalid */
export function parseHost(host: string): { base: string; socket?: string } {
  const unix = /^unix:\/\/(\/.+)$/.exec(host)?.[1] ?? (host.startsWith("/") ? host : undefined);
  // Deno's fetch resolves the host name even for a unix socket, so a slow DNS server would delay
  // every command. An IP address needs no lookup.
  if (unix !== undefined) return { base: "http://127.0.0.1", socket: unix };
  const tcp = /^(?:tcp|https):\/\/([^/]+)\/?$/.exec(host)?.[1];
  if (tcp !== undefined) return { base: `https://${tcp}` };
  if (sshDestination(host) !== undefined) return { base: "http://127.0.0.1" };
  throw new FleetError(
    "invalid",
    `invalid host "${host}": write it as unix:///path/to/fleet.sock, tcp://address:port or ssh://user@machine`,
  );
}

/** Extracts `user@machine[:port]` from an `ssh://` host. Returns undefined for other hosts. */
export function sshDestination(host: string): string | undefined {
  return /^ssh:\/\/((?:[\w.-]+@)?[\w.-]+(?::\d+)?)\/?$/.exec(host)?.[1];
}

function queryText(query: Query | undefined): string {
  const given = Object.entries(query ?? {}).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, String(value)]]
  );
  return given.length === 0 ? "" : `?${new URLSearchParams(given)}`;
}

/** In Docker's API, only these words tell a missing route from a missing object. */
const UNKNOWN_ROUTE = "page not found";

const unknownRouteText = (method: string, path: string): string =>
  `the agent has no route ${method} ${path}: if it is older than this command, run fleet upgrade --all`;

interface Refused {
  readonly status: number;
  readonly text: string;
  readonly managers: string | null | undefined;
}

function refusal(method: string, path: string, answer: Refused): ApiError {
  const text = errorText(answer);
  const isUnknown = text === UNKNOWN_ROUTE && path.startsWith("/fleet/");
  return new ApiError(answer.status, isUnknown ? unknownRouteText(method, path) : text);
}

function errorText({ status, text, managers }: Refused): string {
  if (!managers) return refusalText(status, text);
  const hosts = managers.split(" ");
  const where = hosts.length === 1 ? "its manager" : "one of its managers";
  return `This node is a worker: run the command on ${where}, at ${hosts.join(" or ")}.`;
}

function refusalText(status: number, text: string): string {
  try {
    const message = (JSON.parse(text) as { message?: unknown }).message;
    if (typeof message === "string" && message !== "") return withoutRpcCode(message);
  } catch {
    // The response is not JSON: show its text unchanged.
  }
  return text.trim() || `HTTP status ${status}`;
}

export function isPermission(error: unknown): boolean {
  return /permission denied|os error 13/i.test(causeText(error));
}

/** Text that Deno puts before the real reason of a failed request. */
const FETCH_PREFIXES =
  /(fetch failed|error sending request for url \(\S*\)|client error \(\w+\)): /g;

function causeText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}: ${causeText(error.cause)}`;
}

/**
 * Builds the error for a request that got no response. `changes` is true if the request was a
 * write. If the connection broke during a write, the message warns that the write may have been
 * applied.
 */
function connectError(host: string, error: unknown, changes = false): FleetError {
  const cause = causeText(error).replaceAll(FETCH_PREFIXES, "");
  const wrongPort = handshakeError(host, cause);
  if (wrongPort) return wrongPort;
  if (isPermission(error)) {
    return new ConnectError(
      `permission denied on ${host}: run as root, or join the group that owns the socket`,
      { cause: error },
    );
  }
  if (/os error (2|111)\b|no such file|refused/i.test(cause)) {
    const wayOut = /^(tcp|ssh|https):/.test(host)
      ? "check the address, and that the agent runs there"
      : 'start it with "systemctl start fleet", or with "fleet agent" if there is no such service';
    return new ConnectError(`cannot reach a fleet agent at ${host}: ${wayOut}`, { cause: error });
  }
  const unknown = changes
    ? '; the change may have been made: check "fleet audit" before you try again'
    : "";
  return new ConnectError(
    `the connection to the agent at ${host} failed${causeSuffix(cause)}${unknown}`,
    {
      cause: error,
    },
  );
}

function kindOfStatus(status: number): ErrorKind {
  if (status === 400) return "invalid";
  if (status === 401) return "unauthorized";
  if (status === 403) return "forbidden";
  if (status === 404) return "not-found";
  if (status === 409) return "conflict";
  if (status === 501) return "unimplemented";
  if (status === 503) return "unavailable";
  return "internal";
}
