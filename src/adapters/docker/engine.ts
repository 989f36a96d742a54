import { abortable, keepAbortable } from "../../base/abortable.ts";
import { FleetError, messageOf, withCause } from "../../base/errors.ts";
import { LineSplitter } from "../../base/lines.ts";
import { unixHttpClient } from "../../base/outgoing.ts";
import { isPlainPath } from "../../base/plain_path.ts";
import { maybeJson } from "../../base/parse_json.ts";
import { EngineError } from "./engine_error.ts";
import { Activation } from "./activation.ts";

/**
 * The oldest supported API version, that of Engine 20.10. Older engines lack calls that fleet
 * needs.
 */
const OLDEST_API = [1, 41] as const;
/**
 * The newest API version that fleet was written for; requests to newer engines use this version.
 */
const NEWEST_API = [1, 51] as const;
const DEFAULT_SOCKET = "/var/run/docker.sock";
/**
 * Maximum number of idle connections to the engine. They are kept open for the parallel calls that
 * occur when many tasks start or stop.
 */
const MAX_IDLE_CONNECTIONS = 16;
const IDLE_TIMEOUT_MS = 30_000;
/** The engine counts as unreachable if API version negotiation takes longer than this. */
const NEGOTIATION_TIMEOUT_MS = 10_000;
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);
/** How many nested causes of an error are included in its message. */
const MAX_CAUSES = 5;
/**
 * Maximum characters in a line of JSON. It is high because an event includes all labels of its
 * container.
 */
const MAX_LINE = 16 * 1024 * 1024;

export interface EngineCall {
  readonly body?: unknown;
  /** A body that is not JSON. */
  readonly bytes?: Uint8Array<ArrayBuffer>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** Uses a new connection. An engine that shuts down accepts none, but may serve its open ones. */
  readonly isFresh?: true;
}

/**
 * The modules in this folder call the engine's HTTP API through this interface.
 * `tests/support/fake_engine.ts` has an in-memory fake.
 */
export interface EngineApi {
  /** Path of the socket, for messages. */
  readonly socket: string;
  /**
   * Sends one request. `path` must not include the API version prefix. The caller must read or
   * cancel the response body.
   * @throws EngineError if the status is 400 or above
   * @throws FleetError unavailable if the engine does not answer
   * @throws FleetError forbidden if this process has no permission to use the socket
   * @throws FleetError invalid if the engine would resolve `path` to a different path
   */
  request(method: string, path: string, options?: EngineCall): Promise<Response>;
  /** Version of the API that requests use, such as `1.44`. @throws FleetError as {@link request} */
  version(signal?: AbortSignal): Promise<string>;
}

/**
 * From this API version on, a create request can attach a container to several networks, and set
 * its MAC address on each.
 */
const ALL_NETWORKS_API = [1, 44] as const;

/**
 * Whether the engine can create a container on several networks.
 * @throws as {@link EngineApi.version}
 */
export async function takesAllNetworks(engine: EngineApi): Promise<boolean> {
  return compareVersions((await engine.version()).split(".").map(Number), ALL_NETWORKS_API) >= 0;
}

/** From Engine 28.0 on, the name servers in the host's resolv.conf are asked from the host. */
const HOST_NAMES_API = [1, 48] as const;

/**
 * Whether the engine asks the host's name servers from inside containers.
 * @throws as {@link EngineApi.version}
 */
export async function asksHostsInside(engine: EngineApi): Promise<boolean> {
  return compareVersions((await engine.version()).split(".").map(Number), HOST_NAMES_API) < 0;
}

/**
 * Returns the socket path of a `unix://` address, or the default path if no address is given.
 * @throws FleetError invalid for any other address
 */
export function socketPath(dockerHost: string | undefined): string {
  if (!dockerHost) return DEFAULT_SOCKET;
  const match = /^unix:\/\/(\/.+)$/.exec(dockerHost);
  if (!match) {
    throw new FleetError(
      "invalid",
      `--docker-host ${dockerHost}: only a unix socket is supported, written unix:///var/run/docker.sock`,
    );
  }
  return match[1]!;
}

/** Client for the Docker Engine's API on its unix socket. It never starts a stopped engine. */
export class Engine implements EngineApi {
  readonly socket: string;
  readonly #client: Deno.HttpClient;
  readonly #activation: Activation;
  #unpooled: Deno.HttpClient | undefined;
  /**
   * The path prefix for the negotiated API version. The version is negotiated again after the
   * engine has been unreachable or has reported a different version.
   */
  #version: Promise<string> | undefined;
  /** The engine's newest API version, as its last answer reported it. */
  #offered: string | undefined;

  constructor(socket: string) {
    this.socket = socket;
    this.#activation = new Activation(socket);
    this.#client = unixHttpClient(socket, {
      poolIdleTimeout: IDLE_TIMEOUT_MS,
      poolMaxIdlePerHost: MAX_IDLE_CONNECTIONS,
    });
  }

  close(): void {
    this.#client.close();
    this.#unpooled?.close();
  }

  async request(method: string, path: string, options: EngineCall = {}): Promise<Response> {
    const { body, bytes, headers = {}, signal } = options;
    const init = {
      method,
      headers: body === undefined ? headers : { "content-type": "application/json", ...headers },
      body: body === undefined ? bytes ?? null : JSON.stringify(body),
      ...(options.isFresh &&
        { client: this.#unpooled ??= unixHttpClient(this.socket, { poolMaxIdlePerHost: 0 }) }),
    };
    const prefix = await abortable(this.#prefix(), signal);
    let response = await this.#send(`${prefix}${path}`, init, signal);
    if (response.status === 400) {
      // An upgraded engine may refuse the version that was negotiated before its restart.
      const now = await abortable(this.#prefix(), signal);
      if (now !== prefix) {
        await response.body?.cancel();
        response = await this.#send(`${now}${path}`, init, signal);
      }
    }
    if (response.status < 400) return response;
    throw new EngineError(response.status, await sentenceOf(response, this.socket));
  }

  async version(signal?: AbortSignal): Promise<string> {
    return (await abortable(this.#prefix(), signal)).slice(2);
  }

  /**
   * Sends a request to `target` as given, and returns error responses instead of throwing. If
   * `init.negotiated` is set, `target` is prefixed with the negotiated API version.
   * @throws FleetError unavailable if the engine does not answer
   * @throws FleetError forbidden if this process has no permission to use the socket
   * @throws FleetError invalid if the engine would resolve `target` to a different path
   */
  async raw(
    target: string,
    init: {
      readonly method: string;
      readonly headers?: Record<string, string>;
      readonly body?: string;
      readonly signal?: AbortSignal;
      readonly negotiated?: true;
    },
  ): Promise<Response> {
    const { signal, negotiated, ...rest } = init;
    const prefix = negotiated ? await abortable(this.#prefix(), signal) : "";
    return await this.#send(`${prefix}${target}`, rest, signal);
  }

  /** Opens a raw connection to the engine. @throws FleetError unavailable */
  async dial(): Promise<Deno.UnixConn> {
    this.#refuseIfStopped();
    try {
      return await Deno.connect({ transport: "unix", path: this.socket });
    } catch (error) {
      throw new FleetError(
        "unavailable",
        withCause(`no Docker Engine answers on ${this.socket}`, error),
      );
    }
  }

  /** Call this immediately before anything that can open a connection. */
  #refuseIfStopped(): void {
    if (!this.#activation.wouldStartEngine()) return;
    this.#version = undefined;
    throw new FleetError(
      "unavailable",
      `the Docker Engine on ${this.socket} is stopped: start it with systemctl start docker`,
    );
  }

  #prefix(): Promise<string> {
    const asked = this.#version ??= this.#negotiate();
    // Do not cache a failed negotiation, so that the next call retries.
    asked.catch(() => {
      if (this.#version === asked) this.#version = undefined;
    });
    return asked;
  }

  async #negotiate(): Promise<string> {
    const response = await this.#send("/_ping", {
      method: "GET",
      signal: AbortSignal.timeout(NEGOTIATION_TIMEOUT_MS),
    });
    await response.body?.cancel();
    const answered = response.headers.get("api-version") ?? "";
    const version = answered.split(".").map(Number);
    if (response.status >= 400 || !(compareVersions(version, OLDEST_API) >= 0)) {
      throw new FleetError(
        "unavailable",
        response.status >= 400
          ? `the Docker Engine on ${this.socket} is not ready (status ${response.status})`
          : `the Docker Engine on ${this.socket} is too old (API ${answered}): fleet needs Docker 20.10 (API ${
            OLDEST_API.join(".")
          }) or newer`,
      );
    }
    return `/v${(compareVersions(version, NEWEST_API) > 0 ? NEWEST_API : version).join(".")}`;
  }

  async #send(path: string, init: RequestInit, signal?: AbortSignal): Promise<Response> {
    if (!isPlainPath(path.split("?", 1)[0]!)) throw notPlain(path);
    signal?.throwIfAborted();
    this.#refuseIfStopped();
    let response: Response;
    try {
      // Use an IP address in the URL. Deno resolves a host name even for a unix socket, so a slow
      // DNS server would delay every request.
      response = await fetch(`http://127.0.0.1${path}`, {
        client: this.#client,
        ...init,
        ...(signal ? { signal } : {}),
        // Do not follow redirects: the engine redirects to the normalized path, and that path has
        // not been authorized.
        redirect: "manual",
      } as RequestInit);
    } catch (error) {
      signal?.throwIfAborted();
      this.#version = undefined;
      throw noAnswer(this.socket, error);
    }
    if (signal) keepAbortable(response);
    // Renegotiate if the engine's version has changed. An upgrade does not always cause a
    // connection error, because systemd can keep the socket open while the engine restarts.
    const offered = response.headers.get("api-version") ?? this.#offered;
    if (this.#offered !== undefined && offered !== this.#offered) this.#version = undefined;
    this.#offered = offered;
    if (!REDIRECTS.has(response.status)) return response;
    await response.body?.cancel();
    throw notPlain(path);
  }
}

/** Sends a request and decodes the JSON answer. @throws as {@link EngineApi.request} */
export async function engineJson<T>(
  engine: EngineApi,
  method: string,
  path: string,
  options: EngineCall = {},
): Promise<T> {
  const response = await engine.request(method, path, options);
  try {
    return await response.json() as T;
  } catch (error) {
    options.signal?.throwIfAborted();
    throw noAnswer(engine.socket, error);
  }
}

/** Reads an object or a list. */
export const engineGet = <T>(engine: EngineApi, path: string, signal: AbortSignal): Promise<T> =>
  engineJson<T>(engine, "GET", path, { signal });

/**
 * Reads the object at `path`; undefined if the engine has none.
 * @throws as {@link EngineApi.request}
 */
export async function engineFind<T>(
  engine: EngineApi,
  path: string,
  signal: AbortSignal,
): Promise<T | undefined> {
  try {
    return await engineGet<T>(engine, path, signal);
  } catch (error) {
    if (error instanceof EngineError && error.status === 404) return undefined;
    throw error;
  }
}

/** Sends a request whose answer has no useful content. @throws as {@link EngineApi.request} */
export async function engineCall(
  engine: EngineApi,
  method: string,
  path: string,
  options: EngineCall = {},
): Promise<void> {
  const response = await engine.request(method, path, options);
  try {
    // Read to the end, so that the connection can be reused.
    await response.arrayBuffer();
  } catch (error) {
    options.signal?.throwIfAborted();
    throw noAnswer(engine.socket, error);
  }
}

/**
 * Yields the values of a newline-delimited JSON stream.
 * @throws FleetError unavailable when the stream breaks or a line is too long
 */
export async function* jsonLines(response: Response, socket: string): AsyncGenerator<unknown> {
  if (!response.body) return;
  const splitter = new LineSplitter({
    maxChars: MAX_LINE,
    tooLong: () => new FleetError("unavailable", `the engine at ${socket} sent too long a line`),
  });
  const reader = response.body.getReader();
  try {
    for (;;) {
      let part: ReadableStreamReadResult<Uint8Array>;
      try {
        part = await reader.read();
      } catch (error) {
        if (error instanceof DOMException && error.name === "AbortError") throw error;
        throw noAnswer(socket, error);
      }
      const lines = part.done ? splitter.end() : splitter.take(part.value);
      for (const line of lines) if (line.trim() !== "") yield JSON.parse(line);
      if (part.done) return;
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}

/** Encodes the `filters` parameter of a query string. */
export function filtersQuery(filters: Readonly<Record<string, readonly string[]>>): string {
  return `filters=${encodeURIComponent(JSON.stringify(filters))}`;
}

async function sentenceOf(response: Response, socket: string): Promise<string> {
  let text: string;
  try {
    text = await response.text();
  } catch (error) {
    throw noAnswer(socket, error);
  }
  text = (maybeJson(text) as { message?: string } | undefined)?.message ?? text;
  return text.trim() || `status ${response.status}`;
}

function notPlain(path: string): FleetError {
  return new FleetError("invalid", `malformed id or name in the path ${path.split("?", 1)[0]}`);
}

function noAnswer(socket: string, error: unknown): FleetError {
  const text = causes(error);
  if (/permission denied/i.test(text)) {
    return new FleetError(
      "forbidden",
      `no permission on the engine's socket ${socket}: run as root or as a member of the group docker`,
    );
  }
  // Deno's message names the placeholder URL instead of the socket, so remove the URL.
  const reason = text.replaceAll(
    /error sending request for url \([^)]*\)|client error \(\w+\)/g,
    "",
  )
    .replaceAll(/^[:\s]+|(: )(?=: )/g, "");
  return new FleetError(
    "unavailable",
    `no Docker Engine answers on ${socket}: start it (systemctl start docker), or name its socket with --docker-host${
      reason === "" ? "" : ` (${reason})`
    }`,
  );
}

function causes(error: unknown): string {
  const parts: string[] = [];
  for (let at: unknown = error; at instanceof Error && parts.length < MAX_CAUSES; at = at.cause) {
    parts.push(messageOf(at));
  }
  return parts.join(": ");
}

/**
 * Returns a negative number if `a` is older than `b`, and a positive number if `a` is newer.
 * Returns NaN if either is not a version, so that any `<` or `>=` test of the result is false.
 */
function compareVersions(a: readonly number[], b: readonly number[]): number {
  return (a[0] ?? NaN) - (b[0] ?? NaN) || (a[1] ?? NaN) - (b[1] ?? NaN);
}

/** Ignores the engine's error if the container is already gone or already being removed. */
export async function tolerateGone(call: Promise<void>): Promise<void> {
  try {
    await call;
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    if (error.status === 404) return;
    if (error.status === 409 && error.message.includes("is already in progress")) return;
    throw error;
  }
}
