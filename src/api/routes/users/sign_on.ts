import type { Hono } from "hono";
import { SignOn } from "../../../model/user.ts";
import { clusterOf } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import { bodyOf } from "../query.ts";
import { read } from "../read.ts";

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
