import type { Hono } from "hono";
import { clusterOf } from "../../../model/view.ts";
import type { Backend } from "../../../api/backend.ts";
import { bodyOf } from "../../../api/routes/query.ts";
import { read } from "../../../api/routes/read.ts";
import { SignOn } from "../../../model/sign_on.ts";

/** Routes under /fleet/sign-on that configure the single sign-on provider. Administrators only. */
export function signOnRoutes(app: Hono, backend: Backend): void {
  app.get("/fleet/sign-on", (c) =>
    read(c, backend, (view) => {
      const { ClientSecret: _, ...shown } = clusterOf(view)?.SignOn ?? {};
      return shown;
    }));
  app.post("/fleet/sign-on", async (c) => {
    const signOn = await bodyOf(c, SignOn, "single sign-on");
    await backend.call("sign-on.set", { signOn }, c.req.raw.signal);
    return c.body(null, 200);
  });
  app.delete("/fleet/sign-on", async (c) => {
    await backend.call("sign-on.set", {}, c.req.raw.signal);
    return c.body(null, 204);
  });
}
