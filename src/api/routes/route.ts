import type { Context, Env } from "hono";
import type { GenericSchema } from "valibot";
import type { Infer } from "../../model/json.ts";
import type { Access } from "../access/actions.ts";
import { bodyOf } from "./query.ts";
import type { RouteParts } from "./parts.ts";

/** A route under `/fleet`. The router, the guards and `docs/openapi.json` all come from these. */
export interface Route extends Access {
  readonly summary: string;
  /** The route reads a backup's passphrase from a header; with "file", also a backup as its body. */
  readonly takes?: "passphrase" | "file";
  serve(c: Context, parts: RouteParts): Response | Promise<Response>;
}

/** What a feature adds to the API. */
export interface RouteFeature {
  readonly routes?: readonly Route[];
}

/** The parser of each query parameter. */
export type Query<Q> = { readonly [K in keyof Q]: (c: Context, name: string) => Q[K] };

type Declaration = Pick<Route, "right" | "dashboard" | "sight" | "takes">;

/** Declares a route. The schema of its answer is the inferred return type of `serve`. */
export function route<
  R extends `${"GET" | "POST" | "PUT" | "DELETE"} /${string}`,
  S extends GenericSchema,
  Q,
>(
  request: R,
  summary: string,
  { query: parsers, body: shape, serve, ...rest }: Declaration & {
    readonly query?: Query<Q>;
    /** The schema, and what errors call the body. */
    readonly body?: readonly [S, string];
    serve(
      c: Context<Env, R>,
      parts: RouteParts & { readonly query: Q; readonly body: Infer<S> },
    ): Response | Promise<Response>;
  },
): Route {
  const [method = "", path = ""] = request.split(" ");
  return {
    ...{ method, path, summary, ...rest },
    async serve(c, parts) {
      const query = {} as Q;
      if (parsers) { for (const name in parsers) query[name] = parsers[name](c, name); }
      const body = (shape && await bodyOf(c, ...shape)) as Infer<S>;
      return await serve(c, { ...parts, query, body });
    },
  };
}
