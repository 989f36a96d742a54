import type { Role } from "../../model/roles.ts";

/**
 * The scope in which a role may perform an action: on all objects, only on objects in the person's
 * own stacks, or not at all.
 */
export type Reach = "all" | "stacks" | "none";

/** An action that account holders can be allowed to perform, and the API routes that it covers. */
export interface Action {
  readonly what: string;
  readonly reach: { readonly [R in Exclude<Role, "administrator">]: Reach };
  /**
   * Each route is a method and a path. `:x` matches one path segment, and `:x+` matches the rest of
   * the path.
   */
  readonly routes: readonly string[];
}

const EVERYONE = { viewer: "all", maintainer: "all", deployer: "all" } as const;

/**
 * What people with accounts may do. Requests that are not listed here are for administrators only.
 * The table in `docs/watching.md` has the same rows; a test compares them, and tries every API
 * request with every role.
 */
export const ACTIONS: readonly Action[] = [
  {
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
      "GET /fleet/ping",
      "GET /fleet/info",
      "GET /fleet/problems",
      "GET /fleet/audit",
      "GET /fleet/policy",
      "GET /fleet/volumes",
      "GET /fleet/volumes/:name",
      "GET /fleet/images",
      "GET /fleet/images/:reference+",
      "GET /fleet/domains",
      "GET /fleet/domains/root",
      "GET /fleet/repos",
      "GET /fleet/repos/:name",
      "GET /fleet/rebalance",
      "GET /fleet/nodes/:id/about",
      "GET /fleet/nodes/:id/health",
      "GET /fleet/stacks/:stack/versions",
    ],
  },
  {
    what: "Read logs",
    reach: EVERYONE,
    routes: ["GET /services/:id/logs", "GET /tasks/:id/logs"],
  },
  {
    what: "Log in to the dashboard; change your own password, tokens and sessions",
    reach: EVERYONE,
    routes: [
      "POST /fleet/ui/links",
      "GET /fleet/account",
      "POST /fleet/account/password",
      "POST /fleet/account/tokens",
      "DELETE /fleet/account/tokens/:token",
      "DELETE /fleet/account/sessions",
      "DELETE /fleet/account/sessions/:session",
    ],
  },
  {
    what: "Restart, stop, scale and roll back services",
    reach: { viewer: "none", maintainer: "all", deployer: "stacks" },
    // An update can change any part of a service, so `changes.ts` also checks the new spec.
    routes: ["POST /services/:id/update"],
  },
  {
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
      "POST /fleet/secrets/:id/rotate",
      "POST /fleet/secrets/:id/compare",
      "POST /fleet/configs/:id/rotate",
      "POST /fleet/configs/:id/compare",
      "POST /fleet/stacks/:stack/plan",
      "POST /fleet/stacks/:stack/deploy",
      "POST /fleet/stacks/:stack/versions",
      "DELETE /fleet/stacks/:stack",
    ],
  },
  {
    what: "Read configs, compose files, and what registries say about images",
    reach: { viewer: "none", maintainer: "none", deployer: "all" },
    routes: [
      "GET /configs",
      "GET /configs/:id",
      "GET /fleet/stacks/:stack/versions/:version",
      "GET /distribution/:image+",
    ],
  },
];

interface Route {
  readonly method: string;
  readonly path: RegExp;
  readonly action: Action;
}

const ROUTES: readonly Route[] = ACTIONS.flatMap((action) =>
  action.routes.map((route) => {
    const [method = "", path = ""] = route.split(" ");
    const pattern = path.replace(/:\w+\+/g, "[^]+").replace(/:\w+/g, "[^/]+");
    return { method, path: new RegExp(`^${pattern}$`), action };
  })
);

/**
 * Finds the action that covers a request. `path` has no version prefix and no query.
 * @returns undefined for requests that only administrators may send
 */
export function actionOf(method: string, path: string): Action | undefined {
  const plain = path.length > 1 ? path.replace(/\/$/, "") : path;
  // HEAD counts as GET, as in the router.
  const asked = method === "HEAD" ? "GET" : method;
  return ROUTES.find((route) => route.method === asked && route.path.test(plain))?.action;
}
