/** The routes of an app's standby, which keeps it ready on another node. */
import { stackIn } from "@/src/api/routes/lookup.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { standbyState } from "@/src/core/data/standby/standby_state.ts";
import { outsideWarnings } from "@/src/core/data/location/outside_containers.ts";
import { bool, int, obj, opt } from "@/src/model/json.ts";
import { standbyOf } from "@/src/model/stacks/standby.ts";
import { checkAppExists } from "./core/standby_records.ts";

const StandbyBody = obj({ Off: opt(bool), EveryMs: opt(int), TakeOverMs: opt(int) });

export const standbyRoutes: readonly Route[] = [
  route("GET /fleet/stacks/:stack/standby", "Show whether a stack is ready on another node", {
    right: "see",
    sight: "stack",
    dashboard: "read-only",
    serve: (c, { backend }) =>
      read(c, backend, (view, nowMs) => {
        checkAppExists(view, stackIn(c));
        return standbyState(view, stackIn(c), nowMs);
      }),
  }),
  // Like a move, a standby puts data on other nodes, so the right to deploy is not enough.
  route("POST /fleet/stacks/:stack/standby", "Keep a stack ready on another node, or end that", {
    dashboard: "operator",
    body: [StandbyBody, "standby"],
    async serve(c, { backend, body: { Off, EveryMs, TakeOverMs } }) {
      const name = stackIn(c);
      const { value: { before, outside } } = await backend.read((view) => {
        return { before: standbyOf(view, name), outside: Off ? [] : outsideWarnings(view, name) };
      });
      const times = {
        ...(EveryMs !== undefined && { EveryMs }),
        ...(TakeOverMs !== undefined && { TakeOverMs }),
      };
      await backend.call("stack.standby", { name, off: Off ?? false, times }, c.req.raw.signal);
      const contradictsFile = before?.IsFromFile && (Off || Object.keys(times).length > 0);
      const warning =
        `the compose file of ${name} has x-standby, which its next deployment applies again`;
      return c.json({ Warnings: contradictsFile ? [warning, ...outside] : outside });
    },
  }),
];
