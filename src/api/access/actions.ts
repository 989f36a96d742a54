import type { Role } from "../../model/access/roles.ts";

/**
 * The scope in which a role may perform an action: on all objects, only on objects in the person's
 * own stacks, or not at all.
 */
export type Reach = "all" | "stacks" | "none";

/** An action that account holders can be allowed to perform, and the API routes that it covers. */
export interface Action {
  readonly name: "see" | "logs" | "account" | "operate" | "deploy" | "files";
  readonly what: string;
  readonly reach: { readonly [R in Exclude<Role, "administrator">]: Reach };
  /** Docker's routes, as method and path. A declared route names its action itself. */
  readonly routes: readonly string[];
}

const EVERYONE = { viewer: "all", maintainer: "all", deployer: "all" } as const;

/**
 * What people with accounts may do. Requests that no action covers are for administrators only.
 * The table in `docs/reference/accounts.md` has the same rows; a test compares them, and tries
 * every API request with every role.
 */
export const ACTIONS: readonly Action[] = [
  {
    name: "see",
    what:
      "See the cluster: services, tasks, nodes, networks, domains, volumes, images, events, audit log",
    reach: EVERYONE,
    routes: [
      "GET /_ping",
      "GET /version",
      "GET /info",
      "GET /events",
      "GET /services",
      "GET /services/:id",
      "GET /tasks",
      "GET /tasks/:id",
      "GET /nodes",
      "GET /nodes/:id",
      "GET /networks",
      "GET /networks/:id",
      "GET /secrets",
      "GET /secrets/:id",
    ],
  },
  {
    name: "logs",
    what: "Read logs",
    reach: EVERYONE,
    routes: ["GET /services/:id/logs", "GET /tasks/:id/logs"],
  },
  {
    name: "account",
    what: "Log in to the dashboard; change your own password, tokens and sessions",
    reach: EVERYONE,
    routes: [],
  },
  {
    name: "operate",
    what: "Restart, stop, scale and roll back services",
    reach: { viewer: "none", maintainer: "all", deployer: "stacks" },
    // An update can change any part of a service, so `changes.ts` also checks the new spec.
    routes: ["POST /services/:id/update"],
  },
  {
    name: "deploy",
    what: "Deploy, change and remove stacks, with their services, networks, configs and secrets",
    reach: { viewer: "none", maintainer: "none", deployer: "stacks" },
    routes: [
      "POST /services/create",
      "DELETE /services/:id",
      "POST /networks/create",
      "DELETE /networks/:id",
      "POST /secrets/create",
      "POST /secrets/:id/update",
      "DELETE /secrets/:id",
      "POST /configs/create",
      "POST /configs/:id/update",
      "DELETE /configs/:id",
    ],
  },
  {
    name: "files",
    what: "Read variables, configs, compose files, and what registries say about images",
    reach: { viewer: "none", maintainer: "none", deployer: "stacks" },
    routes: [
      "GET /configs",
      "GET /configs/:id",
      "GET /distribution/:image{.+}",
    ],
  },
];

/** Who may use a route. */
export interface Access {
  readonly method: string;
  /** `:x` matches one path segment, and `:x{.+}` the rest of the path. */
  readonly path: string;
  /** Without a right, the route is for administrators only. */
  readonly right?: Action["name"];
  /** The least session for which the dashboard forwards the route; by default, none. */
  readonly dashboard?: "read-only" | "operator" | "account";
  /**
   * How the route narrows its answer for a limited account. Without this, it refuses such accounts.
   * - `view`: its store and its engine have only what the person sees.
   * - `stack`: it needs the whole store to work on the person's own stacks. The names of other apps
   *   are removed from its answer.
   * - `route`: it has the whole store, and narrows its answer itself.
   * - `none`: its answer says nothing about any app.
   */
  readonly sight?: "view" | "stack" | "route" | "none";
}

/** Docker's routes that are open to limited accounts. Their handlers all have the narrowed view. */
const NARROWED_ROUTES: readonly RegExp[] = [
  /^GET \/(_ping|info|events)$/,
  /^GET \/(services|tasks|nodes|networks|secrets|configs)(\/:id)?$/,
  /^GET \/(services|tasks)\/:id\/logs$/,
  /^POST \/(services|networks|secrets|configs)\/(create|:id\/update)$/,
  /^DELETE \/(services|networks|secrets|configs)\/:id$/,
];

function sightOf(route: string): Pick<Access, "sight"> {
  if (route === "GET /version") return { sight: "none" };
  return NARROWED_ROUTES.some((pattern) => pattern.test(route)) ? { sight: "view" } : {};
}

const ENGINE_ROUTES: readonly Access[] = ACTIONS.flatMap(({ name, routes }) =>
  routes.map((route) => {
    const [method = "", path = ""] = route.split(" ");
    return { method, path, right: name, ...sightOf(route) };
  })
);

/** Whether a request's path fits a route's path. */
export function fitsPath(pattern: string, path: string): boolean {
  const source = pattern.replace(/:[^/]+/g, (part) => part.endsWith("{.+}") ? "[^]+" : "[^/]+");
  return new RegExp(`^${source}$`).test(path);
}

/**
 * Finds the route of a request. `path` has no version prefix and no query.
 * @returns undefined for requests that only administrators may send
 */
export function accessOf(
  routes: readonly Access[],
  method: string,
  path: string,
): Access | undefined {
  const plain = path.length > 1 ? path.replace(/\/$/, "") : path;
  // HEAD counts as GET, as in the router.
  const asked = method === "HEAD" ? "GET" : method;
  const fits = (route: Access) =>
    route.right && route.method === asked && fitsPath(route.path, plain);
  return routes.find(fits) ?? ENGINE_ROUTES.find(fits);
}

/** Finds the action that covers a request, as {@link accessOf} does its route. */
export function actionOf(
  routes: readonly Access[],
  method: string,
  path: string,
): Action | undefined {
  const { right } = accessOf(routes, method, path) ?? {};
  return ACTIONS.find(({ name }) => name === right);
}
