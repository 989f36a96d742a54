import { DEFAULT_MOVES_PER_MINUTE } from "../../../core/orchestrator/relocate.ts";
import { planRebalance } from "../../../core/scheduler/rebalance.ts";
import { Policy } from "../../../model/cluster/cluster.ts";
import { obj, opt, str } from "../../../model/json.ts";
import { clusterOf, type View } from "../../../model/view.ts";
import { lookUp } from "../lookup.ts";
import { plainText } from "../query.ts";
import { read } from "../read.ts";
import { type Route, route } from "../route.ts";
import { nameOfNode } from "../../../core/data/waits/phrases.ts";

const StartBody = obj({ Service: opt(str), Node: opt(str) });

/** Routes under /fleet/ for fleet's own settings and for rebalancing tasks. */
export const policyRoutes: readonly Route[] = [
  route("GET /fleet/policy", "Show the policy", {
    right: "see",
    sight: "none",
    serve: (c, { backend }) => read(c, backend, settings),
  }),
  route("POST /fleet/policy", "Change the policy", {
    body: [Policy, "policy"],
    async serve(c, { backend, body }) {
      const policy = body;
      await backend.call("policy.update", { policy }, c.req.raw.signal);
      return c.body(null, 200);
    },
  }),
  /** Shows which tasks a rebalance would move now, and why; changes nothing. */
  route("GET /fleet/rebalance/plan", "Plan a rebalance", {
    query: { service: plainText, node: plainText },
    serve: (c, { backend, query }) =>
      read(c, backend, (view) => {
        const scope = scopeOf(view, { Service: query.service, Node: query.node });
        return planOf(view, scope);
      }),
  }),
  route("GET /fleet/rebalance", "List rebalances", {
    right: "see",
    sight: "view",
    serve: (c, { backend }) => read(c, backend, (view) => clusterOf(view)?.Rebalances ?? []),
  }),
  route("POST /fleet/rebalance", "Start a rebalance", {
    body: [StartBody, "rebalance"],
    async serve(c, { backend, body }) {
      const { value } = await backend.read((view) => {
        const scope = scopeOf(view, body);
        return { scope, plan: planOf(view, scope), policy: settings(view) };
      });
      const { id } = await backend.call("rebalance.start", value.scope, c.req.raw.signal);
      return c.json({ ID: id, Plan: value.plan, MovesPerMinute: value.policy.MovesPerMinute }, 201);
    },
  }),
];

/** All settings, with defaults filled in. */
function settings(view: View): Required<Policy> {
  return {
    Rebalance: "never",
    MovesPerMinute: DEFAULT_MOVES_PER_MINUTE,
    Privileged: false,
    Devices: false,
    ImageCleanup: clusterOf(view)?.DefaultImageCleanup ?? 0,
    Volumes: "anywhere",
    HostAccess: "administrators",
    ...clusterOf(view)?.Policy,
    ViewerEnv: "names",
  };
}

interface Scope {
  readonly serviceId?: string;
  readonly nodeId?: string;
}

function scopeOf(
  view: View,
  { Service, Node }: { readonly Service?: string | undefined; readonly Node?: string | undefined },
): Scope {
  return {
    ...(Service ? { serviceId: lookUp(view, "service", Service).ID } : {}),
    ...(Node ? { nodeId: lookUp(view, "node", Node).ID } : {}),
  };
}

function planOf(view: View, { serviceId, nodeId }: Scope) {
  const name = (id: string) => nameOfNode(view, id);
  return planRebalance(view, {
    nowMs: Date.now(),
    ...(serviceId === undefined ? {} : { serviceId }),
    ...(nodeId === undefined ? {} : { toNodeId: nodeId }),
  }).map((move) => ({
    TaskID: move.taskId,
    ServiceID: move.serviceId,
    Name: move.name,
    From: { ID: move.from, Name: name(move.from) },
    To: { ID: move.to, Name: name(move.to) },
    Why: move.why,
  }));
}
