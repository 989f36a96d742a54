/** The routes of `fleet network share`. They are for administrators, like a local network itself. */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { checkTakesWork, takesWork } from "@/src/model/nodes/working_nodes.ts";
import { bool, obj, opt } from "@/src/model/json.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import { rehearseSharing, standInsOf } from "./core/share.ts";
import { shareProgress } from "./core/share_progress.ts";
import {
  type FoundNetwork,
  type ShareAnswer,
  type ShareProgress,
  SHARING_CALLS,
} from "./local_network.model.ts";
import { next } from "@/src/api/routes/next.ts";
import { stackOf } from "../records/core/stack_services.ts";
import { endsJudging, isOnlyWatched } from "../versions/model/stack_lookups.ts";

const NODES_AT_ONCE = 16;
const READ = SHARING_CALLS["local-network"];

export const shareRoutes: readonly Route[] = [
  route("POST /fleet/networks/:id/share", "Make a local network one of the cluster", {
    body: [obj({ DryRun: opt(bool) }), "request"],
    async serve(c, { backend, body: { DryRun } }) {
      const { signal } = c.req.raw;
      const name = c.req.param("id");
      await untilAppsAreStable(backend, name, signal);
      const request = { name, locals: await findLocalNetworks(backend, name, signal) };
      const answer: ShareAnswer = DryRun
        ? (await backend.read((view) => rehearseSharing(view, request, Date.now()), signal)).value
        : await backend.call("network.share", request, signal);
      return c.json(answer);
    },
  }),
  route("GET /fleet/networks/:id/share", "What a shared network still waits for", {
    async serve(c, { backend }) {
      const name = c.req.param("id");
      const { value } = await backend.read((view): ShareProgress => {
        const network = view.byName("network", name);
        if (!network) throw new FleetError("not-found", `network ${name} not found`);
        return shareProgress(view, network);
      }, c.req.raw.signal);
      return c.json(value);
    },
  }),
];

/** `fleet up` returns a few seconds before its deployment ends, which must not cause a refusal. */
async function untilAppsAreStable(
  backend: Backend,
  network: string,
  signal: AbortSignal,
): Promise<void> {
  const { value: stacks } = await backend.read((view) => standInsOf(view, network).map(stackOf));
  for (const stack of stacks) {
    await next(backend, {
      read: (view) => isOnlyWatched(view, stack),
      isNew: (isWatched) => !isWatched,
      matters: (change) => endsJudging(change, stack),
    }, signal);
  }
}

/** Asks the nodes themselves, because their reports can be 20 s old. */
async function findLocalNetworks(
  backend: Backend,
  name: string,
  signal: AbortSignal,
): Promise<FoundNetwork[]> {
  // After a reboot or an election, the nodes need a few seconds to report to the leader.
  await next(backend, {
    read: (view) => [...view.all("node")].some(({ Status }) => Status.State === "unknown"),
    isNew: (isAwaited) => !isAwaited,
    matters: ({ table, object, previous }) =>
      table === "node" && object.Status.State !== previous?.Status.State,
  }, signal);
  const { value: nodes } = await backend.read((view) => [...view.all("node")], signal);
  const asked = nodes.filter((node) => canBeAsked(node, name));
  const found: FoundNetwork[] = [];
  await runPool(asked, { limit: NODES_AT_ONCE, signal }, async ({ ID }) => {
    const networks = await callNode(nodeLink(backend), ID, READ, { name }, { signal });
    found.push(...networks.map((network) => ({ ...network, NodeID: ID })));
  });
  return found;
}

/** @throws FleetError unavailable if the node has reported such a network, and cannot be asked */
function canBeAsked(node: Node, network: string): boolean {
  const { State } = node.Status;
  if (takesWork(node)) return true;
  if (!node.Description?.Overlay?.EngineNetworks?.includes(network)) return false;
  if (State === "ready") checkTakesWork(node, "sharing a network");
  const name = nodeName(node);
  const wayOut = State === "down" ? "start it, or remove it if it is lost" : "try again shortly";
  throw new FleetError(
    "unavailable",
    `${name} has a network ${network}, and is not ready: ${wayOut}`,
  );
}
