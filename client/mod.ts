/**
 * A typed client of fleet's API, for Deno and Node. It needs only `node:http` and `node:https`,
 * which both runtimes have.
 */
import { type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Event, Filters, FleetInfo, Node, Service, ServiceSpec, Task } from "./types.ts";
import type { FleetRoutes } from "./routes.ts";

export type { FleetRoutes } from "./routes.ts";
export type * from "./types.ts";

/** Where the agent listens by default. */
export const DEFAULT_HOST = "unix:///run/fleet/fleet.sock";

export interface FleetClientOptions {
  /** `unix:///path` or `tcp://address:port`; by default {@link DEFAULT_HOST}. */
  readonly host?: string;
  /** PEM-encoded certificates and key, for connecting to an agent over TCP with TLS. */
  readonly tls?: { readonly ca: string; readonly cert: string; readonly key: string };
}

export interface RequestOptions {
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  /** Sent as JSON, except a `Uint8Array`. */
  readonly body?: unknown;
  readonly signal?: AbortSignal;
}

interface CallOptions extends RequestOptions {
  readonly params?: Readonly<Record<string, string>>;
}

/** Thrown when the API responds with a status other than 2xx. */
export class FleetApiError extends Error {
  override readonly name = "FleetApiError";
  readonly status: number;
  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** A client for one agent. It does not need to be closed. */
export class FleetClient {
  readonly #target: { readonly socketPath: string } | {
    readonly host: string;
    readonly port: number;
  };
  readonly #tls: FleetClientOptions["tls"];

  constructor(options: FleetClientOptions = {}) {
    const host = options.host ?? DEFAULT_HOST;
    const unix = /^unix:\/\/(\/.+)$/.exec(host)?.[1];
    const [, address, port] = /^(?:tcp|http|https):\/\/([^/:]+):(\d+)\/?$/.exec(host) ?? [];
    if (unix !== undefined) this.#target = { socketPath: unix };
    else if (address !== undefined) this.#target = { host: address, port: Number(port) };
    else throw new TypeError(`invalid host "${host}": unix:///path or tcp://address:port`);
    this.#tls = options.tls;
  }

  /**
   * Information about the agent's node and cluster, such as how many manager failures the cluster
   * can tolerate.
   */
  info(): Promise<FleetInfo> {
    return this.request("GET", "/fleet/info");
  }

  nodes(filters?: Filters): Promise<Node[]> {
    return this.request("GET", "/nodes", { query: filtered(filters) });
  }

  node(reference: string): Promise<Node> {
    return this.request("GET", `/nodes/${encodeURIComponent(reference)}`);
  }

  services(filters?: Filters): Promise<Service[]> {
    return this.request("GET", "/services", { query: { status: true, ...filtered(filters) } });
  }

  service(reference: string): Promise<Service> {
    return this.request("GET", `/services/${encodeURIComponent(reference)}`);
  }

  createService(spec: ServiceSpec): Promise<{ ID: string; Warnings?: string[] | null }> {
    return this.request("POST", "/services/create", { body: spec });
  }

  /** Applies `change` to the service's spec. Fails if the service changes in the meantime. */
  async updateService(
    reference: string,
    change: (spec: ServiceSpec) => ServiceSpec,
  ): Promise<void> {
    const { ID, Version, Spec } = await this.service(reference);
    await this.request("POST", `/services/${ID}/update`, {
      query: { version: Version.Index },
      body: change(Spec),
    });
  }

  /** Sets the number of tasks of a replicated service. */
  scale(reference: string, replicas: number): Promise<void> {
    return this.updateService(reference, (spec) => ({
      ...spec,
      Mode: { Replicated: { Replicas: replicas } },
    }));
  }

  async removeService(reference: string): Promise<void> {
    await this.request("DELETE", `/services/${encodeURIComponent(reference)}`);
  }

  tasks(filters?: Filters): Promise<Task[]> {
    return this.request("GET", "/tasks", { query: filtered(filters) });
  }

  /** Yields events as they happen. Throws when `signal` is aborted. */
  async *events(
    filters?: Filters,
    options: { readonly signal?: AbortSignal } = {},
  ): AsyncGenerator<Event, void, void> {
    const response = await this.#send("GET", "/events", { query: filtered(filters), ...options });
    response.setEncoding("utf8");
    let rest = "";
    for await (const chunk of response) {
      const lines = (rest + String(chunk)).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) if (line.trim() !== "") yield JSON.parse(line) as Event;
    }
  }

  /** Calls any API route and returns the parsed JSON response. @throws FleetApiError */
  async request<T>(method: string, path: string, options: RequestOptions = {}): Promise<T> {
    const text = await textOf(await this.#send(method, path, options));
    return (text === "" ? undefined : JSON.parse(text)) as T;
  }

  /** Calls a public route under `/fleet`, with typed input and answer. @throws FleetApiError */
  async call<R extends keyof FleetRoutes>(
    route: R,
    input: FleetRoutes[R]["input"] & { readonly signal?: AbortSignal },
  ): Promise<FleetRoutes[R]["answer"]> {
    const options = input as CallOptions;
    const [method = "", pattern = ""] = route.split(" ");
    const path = pattern.replace(/\{(\w+)\}/g, (_, name: string) => {
      const value = options.params?.[name];
      if (!value) throw new TypeError(`${route} needs params.${name}`);
      return encodeURIComponent(value);
    });
    return await this.request(method, path, options);
  }

  async #send(method: string, path: string, options: RequestOptions): Promise<IncomingMessage> {
    const { body: given } = options;
    const isFile = given instanceof Uint8Array;
    const encoder = new TextEncoder();
    const body = isFile
      ? given
      : given === undefined
      ? undefined
      : encoder.encode(JSON.stringify(given));
    const settings = {
      ...this.#target,
      ...this.#tls,
      method,
      path: path + queryText(options.query),
      headers: {
        ...(body &&
          {
            "content-type": isFile ? "application/octet-stream" : "application/json",
            "content-length": body.length,
          }),
      },
      ...(options.signal ? { signal: options.signal } : {}),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent: ClientRequest = this.#tls
        ? httpsRequest(settings, resolve)
        : httpRequest(settings, resolve);
      sent.on("error", reject);
      sent.end(body);
    });
    const status = response.statusCode ?? 0;
    if (status >= 200 && status < 300) return response;
    throw new FleetApiError(status, messageIn(await textOf(response)) || `HTTP status ${status}`);
  }
}

function filtered(filters: Filters | undefined): { filters?: string } {
  return filters ? { filters: JSON.stringify(filters) } : {};
}

function queryText(query: RequestOptions["query"]): string {
  const parts = Object.entries(query ?? {}).filter(([, value]) => value !== undefined)
    .map(([key, value]) => `${key}=${encodeURIComponent(String(value))}`);
  return parts.length === 0 ? "" : `?${parts.join("&")}`;
}

async function textOf(response: IncomingMessage): Promise<string> {
  response.setEncoding("utf8");
  let text = "";
  for await (const chunk of response) text += String(chunk);
  return text;
}

function messageIn(text: string): string {
  try {
    return String((JSON.parse(text) as { message?: unknown }).message ?? "");
  } catch {
    return text.trim();
  }
}
