import type { Context } from "hono";

/** Sends one request to the engine. Used by the routes that fleet handles itself. */
export type EngineFetch = (
  target: string,
  init: {
    readonly method: string;
    readonly headers?: Record<string, string>;
    readonly body?: string;
    readonly signal?: AbortSignal;
    /**
     * Set this if `target` has no API version prefix. The request then gets the prefix of an API
     * version that both the engine and fleet support.
     */
    readonly negotiated?: true;
  },
) => Promise<Response>;

/** Headers that describe one connection or its framing, and are therefore not forwarded. */
const HOP_BY_HOP = ["connection", "transfer-encoding", "content-length", "keep-alive"];

/** Path and query of a request, with its version prefix. */
export function targetOf(context: Context): string {
  const { pathname, search } = new URL(context.req.url);
  return pathname + search;
}

/** The API version at the start of a request's path, such as `/v1.47`; "" if there is none. */
export function versionPrefix(context: Context): string {
  return /^\/v\d+\.\d+/.exec(targetOf(context))?.[0] ?? "";
}

/** Forwards a request to the engine; `body` replaces the request's own body. */
export async function passOn(
  context: Context,
  engine: EngineFetch,
  body?: string,
): Promise<Response> {
  const { method } = context.req;
  const text = body ?? await context.req.text();
  const response = await engine(targetOf(context), {
    method,
    ...(text === "" ? {} : {
      body: text,
      headers: { "content-type": context.req.header("content-type") ?? "application/json" },
    }),
  });
  const headers = new Headers(response.headers);
  for (const name of HOP_BY_HOP) headers.delete(name);
  const empty = response.status === 204 || response.status === 304 || method === "HEAD";
  return new Response(empty ? null : await response.arrayBuffer(), {
    status: response.status,
    headers,
  });
}

/** Asks the engine for one of its objects, in the API version of the client's request. */
export function askEngine(context: Context, engine: EngineFetch, path: string): Promise<Response> {
  return engine(versionPrefix(context) + path, { method: "GET" });
}
