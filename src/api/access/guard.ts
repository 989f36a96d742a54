import type { Hono } from "hono";
import { FleetError } from "../../base/errors.ts";
import type { ControlArgs, ControlMethod } from "../../core/control/methods.ts";
import { withCall } from "../backend_wrappers.ts";
import type { Backend } from "../backend.ts";
import type { EngineFetch } from "../engine_fetch.ts";
import { apiPath } from "../front/route_choice.ts";
import { unknownRoute } from "../unknown_route.ts";
import { lookUp } from "../routes/lookup.ts";
import { type Access, accessOf, actionOf, fitsPath } from "./actions.ts";
import { authorised, checkStack, refusal } from "../../core/access/changes.ts";
import { noteRefusedChange, noteRefusedRequest } from "./refusals.ts";
import { checkNotRepos, stackOf } from "../../core/access/uses.ts";
import { type Person, seesStack } from "../../model/access/person.ts";

/**
 * Checks that the person's role allows this method and path. The changes that the request then
 * makes are checked separately, by {@link asPerson}.
 * @throws FleetError forbidden; not-found for a path under `/fleet` without a route
 */
export function checkRequest(
  routes: readonly Access[],
  person: Person,
  method: string,
  path: string,
): void {
  const { role } = person;
  if (role === "administrator") return;
  if (path.startsWith("/fleet/") && !isDeclared(routes, method, path)) {
    throw unknownRoute(method, path);
  }
  const reach = actionOf(routes, method, path)?.reach[role] ?? "none";
  if (reach === "none") throw refusal(person, `send ${method} ${path}: ask an administrator`);
  if (!person.hideOthers) return;
  if (!accessOf(routes, method, path)?.sight) throw beyondSight(person, `send ${method} ${path}`);
  const [, stack] = /^\/fleet\/stacks\/([^/]+)/.exec(path) ?? [];
  if (stack !== undefined && !seesStack(person, decoded(stack))) {
    throw beyondSight(person, `use the stack ${decoded(stack)}`);
  }
}

function isDeclared(routes: readonly Access[], method: string, path: string): boolean {
  const asked = method === "HEAD" ? "GET" : method;
  const plain = path.replace(/\/$/, "");
  return routes.some((route) => route.method === asked && fitsPath(route.path, plain));
}

/** The refusal of a limited account. It is the same whether or not the object exists. */
export function beyondSight({ name, stacks = [] }: Person, what: string): FleetError {
  return new FleetError(
    "forbidden",
    `${name} sees only ${stacks.join(", ")} and may not ${what}: ask an administrator`,
  );
}

/** Wraps `backend` so that it refuses changes that the person is not allowed to make. */
export function asPerson(backend: Backend, person: Person): Backend {
  if (person.role === "administrator") return backend;
  return withCall(backend, async (method, args, signal, actor) => {
    const { value, stale } = await checked(backend, person, method, args, signal);
    if (stale) {
      throw new FleetError(
        "unavailable",
        `no majority of managers confirms what ${person.name} may change: try again, or use a manager's socket`,
      );
    }
    return await backend.call(method, value, signal, actor);
  });
}

async function checked<M extends ControlMethod>(
  backend: Backend,
  person: Person,
  method: M,
  args: ControlArgs<M>,
  signal: AbortSignal | undefined,
): Promise<{ readonly value: ControlArgs<M>; readonly stale: boolean }> {
  try {
    return await backend.read((view) => authorised(view, person, method, args), signal);
  } catch (error) {
    noteRefusedChange(backend, person, { method, args }, error);
    throw error;
  }
}

/**
 * Wraps `engine` so that it refuses requests that the person's role does not allow. Only
 * administrators may change anything in the engine. Only administrators and deployers may ask
 * registries about images, because the other roles may not choose images.
 */
export function engineFor(engine: EngineFetch, person: Person): EngineFetch {
  if (person.role === "administrator") return engine;
  return async (target, init) => {
    if (init.method !== "GET" && init.method !== "HEAD") {
      throw refusal(
        person,
        "change this node's own engine: networks of the cluster have the driver overlay",
      );
    }
    if (person.role !== "deployer" && apiPath(target).startsWith("/distribution/")) {
      throw refusal(person, "ask registries about images");
    }
    return await engine(target, init);
  };
}

/**
 * Adds middleware that checks the person's rights. It guards all routes that are added to `app`
 * after this call. `own` is the unrestricted backend, which is used to record refusals.
 */
export function guardRoutes(routes: readonly Access[], app: Hono, { backend, own, person }: {
  readonly backend: Backend;
  readonly own: Backend;
  readonly person: Person;
}): void {
  if (person.role === "administrator") return;
  app.use("*", async (c, next) => {
    const path = app.getPath(c.req.raw);
    const request = { method: c.req.method, path };
    try {
      checkRequest(routes, person, c.req.method, path);
      await checkTarget(backend, person, c.req.method, path);
    } catch (error) {
      noteRefusedRequest(own, person, request, error);
      throw error;
    }
    await next();
    noteRefusedRequest(own, person, request, c.error);
  });
}

/**
 * Checks that the person has rights to the object that a request targets. This applies to requests
 * that change a stack, and to `compare` requests for a secret or config.
 */
async function checkTarget(
  backend: Backend,
  person: Person,
  method: string,
  path: string,
): Promise<void> {
  const [, , table = "", reference = "", what] = path.split("/");
  if (!path.startsWith("/fleet/") || method === "GET" || method === "HEAD") return;
  const name = decoded(reference);
  if (table === "stacks") checkStack(person, name);
  if (what !== "compare" || (table !== "secrets" && table !== "configs")) return;
  const kind = table === "secrets" ? "secret" : "config";
  const { value: spec } = await backend.read((view) => lookUp(view, kind, name).Spec);
  if (kind === "secret") checkNotRepos(person, spec.Name ?? "");
  checkStack(person, stackOf(spec.Labels), `the ${kind} ${name}`);
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw new FleetError("invalid", `malformed name in the path: ${segment}`);
  }
}
