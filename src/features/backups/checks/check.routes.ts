/**
 * The routes of `fleet volume check` and `fleet volume repair`. They only store a request for the
 * leader, and clients poll the status until its `Answer` has their request's id.
 */
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { bool, obj, opt, uint } from "@/src/model/json.ts";
import type { View } from "@/src/model/view.ts";
import { CHECKS, type CheckStatus, currentCheck } from "../records/model/repository_check.ts";

function checkStatus(view: View): CheckStatus {
  const { DailyBytes, Request, Answer, Failure } = view.get("check", CHECKS) ?? {};
  const Last = currentCheck(view);
  return {
    ...(DailyBytes !== undefined && { DailyBytes }),
    ...(Request && { Request }),
    ...(Answer && { Answer }),
    ...(Failure && { Failure }),
    ...(Last && { Last }),
  };
}

export const checkRoutes: readonly Route[] = [
  route("GET /fleet/repository/check", "Show the last check of the backup repository", {
    dashboard: "operator",
    serve: (c, { backend }) => read(c, backend, checkStatus),
  }),
  route("POST /fleet/repository/check", "Read all data of the backup repository", {
    async serve(c, { backend }) {
      const { id } = await backend.call("repository.check", { kind: "read" }, c.req.raw.signal);
      return c.json({ ID: id }, 201);
    },
  }),
  route("POST /fleet/repository/repair", "Repair the backup repository", {
    body: [obj({ Forget: opt(bool) }), "repair"],
    async serve(c, { backend, body: { Forget } }) {
      const kind = Forget ? "forget" : "repair";
      const { id } = await backend.call("repository.check", { kind }, c.req.raw.signal);
      return c.json({ ID: id }, 201);
    },
  }),
  route("POST /fleet/repository/cancel-check", "Cancel the repository's check or repair", {
    async serve(c, { backend }) {
      await backend.call("repository.cancel-check", {}, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
  route("POST /fleet/repository/limit-checks", "Limit the data that checks read in a day", {
    body: [obj({ DailyBytes: opt(uint) }), "limit"],
    async serve(c, { backend, body: { DailyBytes: bytes } }) {
      await backend.call("repository.limit-checks", { bytes }, c.req.raw.signal);
      return c.body(null, 204);
    },
  }),
];
