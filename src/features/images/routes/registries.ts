import { type Infer, obj, opt, str } from "@/src/model/json.ts";
import { clusterOf } from "@/src/model/view.ts";
import { type EngineFetch, targetOf } from "@/src/api/engine_fetch.ts";
import { read } from "@/src/api/routes/read.ts";
import { checkHelper } from "../credential_helper.calls.ts";
import { askWithLogins, lookupLogins } from "@/src/api/routes/services/lookup_logins.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { looseBoolean } from "@/src/api/routes/query.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import { loginKey } from "@/src/model/images/registry_login.ts";
import { registryNamed } from "../model/logins.ts";
import { checkImages } from "../core/rights.ts";
import { nodeLink } from "@/src/api/node_answer.ts";

const LoginBody = obj({ Server: str, Username: opt(str), Password: opt(str), Helper: opt(str) });

/**
 * Routes under /fleet/registries for the cluster's registry logins, and Docker's route
 * `/distribution/{image}/json`, which uses the cluster's login if the client's login is missing or
 * fails.
 */
export const registryRoutes: readonly Route[] = [
  route("GET /fleet/registries", "List registry logins", {
    dashboard: "operator",
    serve: (c, { backend }) =>
      read(
        c,
        backend,
        (view) => (clusterOf(view)?.RegistryLogins ?? []).map(({ Password: _, ...login }) => login),
      ),
  }),
  route("POST /fleet/registries", "Store a registry login", {
    dashboard: "operator",
    body: [LoginBody, "login"],
    query: { check: looseBoolean },
    async serve(c, { backend, engine, body: login, query }) {
      if (login.Helper !== undefined) {
        await checkHelper(nodeLink(backend), login.Helper, c.req.raw.signal);
      } else if (query.check) await checkLogin(engine, login, c.req.raw.signal);
      await backend.call("registry.login", { login }, c.req.raw.signal);
      return c.body(null, 200);
    },
  }),
  route("DELETE /fleet/registries/:server", "Remove a registry login", {
    dashboard: "operator",
    async serve(c, { backend }) {
      await backend.call("registry.logout", { server: c.req.param("server") }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("GET /distribution/:image{.+}/json", "Ask a registry about an image", {
    right: "files",
    sight: "route",
    async serve(c, { backend, engine, person }) {
      const { signal } = c.req.raw;
      if (person?.hideOthers) {
        const spec = { TaskTemplate: { ContainerSpec: { Image: c.req.param("image") } } };
        await backend.read((view) => checkImages(view, person, spec, undefined), signal);
      }
      const response = await askWithLogins(
        c.req.param("image"),
        lookupLogins(backend, c.req.header("x-registry-auth"), signal),
        (headers) => engine(targetOf(c), { method: "GET", headers, signal }),
      );
      const headers = {
        "content-type": response.headers.get("content-type") ?? "application/json",
      };
      return new Response(await response.arrayBuffer(), { status: response.status, headers });
    },
  }),
];

/** Lets the engine try the login. @throws FleetError invalid */
async function checkLogin(
  engine: EngineFetch,
  { Server, Username: username, Password: password }: Infer<typeof LoginBody>,
  signal: AbortSignal,
): Promise<void> {
  const server = registryNamed(Server);
  const response = await engine("/auth", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ username, password, serveraddress: loginKey(server) }),
    negotiated: true,
    signal,
  });
  const { message = `status ${response.status}` } = await response.json().catch(() => ({}));
  if (response.ok) return;
  throw new FleetError(
    "invalid",
    withCause(`the login ${username} for ${server} failed, and was not stored`, message),
  );
}
