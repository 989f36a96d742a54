import type { Context, Env, TypedResponse } from "hono";
import type { GenericSchema } from "valibot";
import type { Infer } from "../../model/json.ts";
import type { Access } from "../access/actions.ts";
import { bodyOf } from "./query.ts";
import type { RouteParts } from "./parts.ts";

/** A route under `/fleet`. The router and the guards come from these. */
export interface Route extends Access {
  readonly summary: string;
  /** Only a public route has this. It makes the answer for programs from the answer of `serve`. */
  readonly project?: (whole: never) => unknown;
  serve(c: Context, parts: RouteParts): Response | Promise<Response>;
}

/** What a feature adds to the API. */
export interface RouteFeature {
  readonly routes?: readonly Route[];
}

/** The parser of each query parameter. */
export type Query<Q> = { readonly [K in keyof Q]: (c: Context, name: string) => Q[K] };

type Declaration = Pick<Route, "right" | "dashboard" | "sight">;
type RouteName = `${"GET" | "POST" | "PUT" | "DELETE"} /${string}`;
type JsonResponse<T> = Response & TypedResponse<T, 200, "json">;

/** Declares a route for fleet's own command line and page. It can change in any release. */
export function route<
  R extends RouteName,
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

/**
 * Declares a route that the manual describes. `docs/openapi.json` and the published client get the
 * return type of `project`, to which later releases may only add.
 */
export function publicRoute<R extends RouteName, Q, Whole>(
  request: R,
  summary: string,
  { project, ...declaration }: Declaration & {
    readonly query?: Query<Q>;
    readonly project: (whole: Whole) => unknown;
    serve(
      c: Context<Env, R>,
      parts: RouteParts & { readonly query: Q },
    ): Promise<JsonResponse<NoInfer<Whole>>>;
  },
): Route {
  return { ...route(request, summary, declaration), project };
}
