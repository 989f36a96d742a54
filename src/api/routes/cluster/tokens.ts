import type { Hono } from "hono";
import { FleetError } from "../../../base/errors.ts";
import { int, labels, obj, opt, str } from "../../../model/json.ts";
import { clusterOf } from "../../../model/view.ts";
import type { Backend } from "../../backend.ts";
import { bodyOf, filtersOf, labelMatches, passes } from "../query.ts";
import { read } from "../read.ts";

const CreateBody = obj({
  Role: opt(str),
  /** In nanoseconds, like all durations in Docker's API. */
  TTL: opt(int),
  Uses: opt(int),
  NodeLabels: opt(labels),
});
const NS_PER_MS = 1e6;

/**
 * Routes under /fleet/ for additional join tokens, besides Docker's worker and manager tokens. Only
 * the request that creates a token returns the token's secret.
 */
export function tokenRoutes(app: Hono, backend: Backend): void {
  app.get("/fleet/tokens", (c) =>
    read(c, backend, (view) => {
      const filters = filtersOf(c, ["id", "role", "node.label"]);
      return (clusterOf(view)?.IssuedTokens ?? []).filter((token) =>
        passes(token, filters, {
          id: ({ ID }, value) => ID.startsWith(value),
          role: ({ Role }, value) => Role === value,
          "node.label": ({ NodeLabels }, value) => labelMatches(NodeLabels, value),
        })
      ).map(({ Secret: _, ...token }) => token);
    }));
  app.post("/fleet/tokens/create", async (c) => {
    const { Role = "worker", TTL, Uses, NodeLabels = {} } = await bodyOf(c, CreateBody, "token");
    if (Role !== "worker" && Role !== "manager") {
      throw new FleetError("invalid", `role "${Role}" is neither worker nor manager`);
    }
    const { id, token } = await backend.call("token.create", {
      role: Role,
      labels: NodeLabels,
      ...(TTL === undefined ? {} : { ttlMs: TTL / NS_PER_MS }),
      ...(Uses === undefined ? {} : { uses: Uses }),
    }, c.req.raw.signal);
    return c.json({ ID: id, Token: token }, 201);
  });
  app.delete("/fleet/tokens/:id", async (c) => {
    await backend.call("token.revoke", { id: c.req.param("id") }, c.req.raw.signal);
    return c.body(null, 204);
  });
}
