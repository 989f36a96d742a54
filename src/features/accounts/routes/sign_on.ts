import { clusterOf } from "@/src/model/view.ts";
import { read } from "@/src/api/routes/read.ts";
import { SignOn } from "@/src/model/access/sign_on.ts";
import { type Route, route } from "@/src/api/routes/route.ts";

/** Routes under /fleet/sign-on that configure the single sign-on provider. Administrators only. */
export const signOnRoutes: readonly Route[] = [
  route("GET /fleet/sign-on", "Show the single sign-on provider", {
    dashboard: "operator",
    serve: (c, { backend }) =>
      read(c, backend, (view) => {
        const { ClientSecret: _, ...shown } = clusterOf(view)?.SignOn ?? {};
        return shown;
      }),
  }),
  route("POST /fleet/sign-on", "Set the single sign-on provider", {
    dashboard: "operator",
    body: [SignOn, "single sign-on"],
    async serve(c, { backend, body: signOn }) {
      await backend.call("sign-on.set", { signOn }, c.req.raw.signal);
      return c.body(null, 200);
    },
  }),
  route("DELETE /fleet/sign-on", "Turn single sign-on off", {
    dashboard: "operator",
    async serve(c, { backend }) {
      await backend.call("sign-on.set", {}, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
