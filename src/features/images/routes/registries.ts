import type { Hono } from "hono";
import { obj, opt, str } from "../../../model/json.ts";
import { clusterOf } from "../../../model/view.ts";
import type { Backend } from "../../../api/backend.ts";
import type { EngineFetch } from "../../../api/engine_fetch.ts";
import { targetOf } from "../../../api/engine_fetch.ts";
import { bodyOf } from "../../../api/routes/query.ts";
import { read } from "../../../api/routes/read.ts";
import { checkHelper } from "./credential_helper.ts";
import { askWithLogins, lookupLogins } from "../../../api/routes/services/lookup_logins.ts";

const LoginBody = obj({ Server: str, Username: opt(str), Password: opt(str), Helper: opt(str) });

/**
 * Routes under /fleet/registries for the cluster's registry logins, and Docker's route
 * `/distribution/{image}/json`, which uses the cluster's login if the client's login is missing or
 * fails.
 */
export function registryRoutes(app: Hono, backend: Backend, engine: EngineFetch): void {
  app.get(
    "/fleet/registries",
    (c) =>
      read(
        c,
        backend,
        (view) => (clusterOf(view)?.RegistryLogins ?? []).map(({ Password: _, ...login }) => login),
      ),
  );
  app.post("/fleet/registries", async (c) => {
    const login = await bodyOf(c, LoginBody, "login");
    if (login.Helper !== undefined) await checkHelper(backend, login.Helper, c.req.raw.signal);
    await backend.call("registry.login", { login }, c.req.raw.signal);
    return c.body(null, 200);
  });
  app.delete("/fleet/registries/:server", async (c) => {
    await backend.call("registry.logout", { server: c.req.param("server") }, c.req.raw.signal);
    return c.body(null, 204);
  });
  app.get("/distribution/:image{.+}/json", async (c) => {
    const { signal } = c.req.raw;
    const response = await askWithLogins(
      c.req.param("image"),
      lookupLogins(backend, c.req.header("x-registry-auth"), signal),
      (headers) => engine(targetOf(c), { method: "GET", headers, signal }),
    );
    const headers = { "content-type": response.headers.get("content-type") ?? "application/json" };
    return new Response(await response.arrayBuffer(), { status: response.status, headers });
  });
}
