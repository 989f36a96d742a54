import type { ApiNode } from "@/src/client/api_types.ts";
import { isPassing } from "@/src/client/client.ts";
import { hostname } from "@/src/client/nodes.ts";
import type { VerbContext } from "../verb.ts";
import { AGAIN, poll } from "../poll.ts";

/**
 * Timeout of {@link settledNodes}. After a leader change, each node is `unknown` until it
 * reconnects, which usually takes a moment. A node that does not reconnect is marked as down after
 * six heartbeat periods, 30 s by default. The timeout is twice that.
 */
const SETTLE_MS = 60_000;
const POLL_MS = 500;

/**
 * Waits until no node is in the state `unknown`, for at most {@link SETTLE_MS}, and returns all
 * nodes. Prints a warning if it has to wait. CLI commands call this so that they do not mistake a
 * reconnecting node for a lost node. It does not wait for the nodes that are named in `explained`.
 */
export async function settledNodes(
  { client, env, warn }: Pick<VerbContext, "client" | "env" | "warn">,
  explained: readonly string[] = [],
): Promise<ApiNode[]> {
  const unknown = (nodes: readonly ApiNode[]): string[] =>
    nodes.filter(({ Status }) => Status.State === "unknown").map(hostname)
      .filter((name) => !explained.includes(name)).sort();
  const deadline = env.now() + SETTLE_MS;
  let nodes = await client.get<ApiNode[]>("/nodes");
  if (unknown(nodes).length > 0) {
    warn(
      `The managers have not heard from ${
        unknown(nodes).join(", ")
      } yet, as after a change of leader: waiting up to ${SETTLE_MS / 1000} s.`,
    );
  }
  return await poll(env, { everyMs: POLL_MS }, async (polls) => {
    if (polls > 0) {
      nodes = await client.get<ApiNode[]>("/nodes").catch((error) => {
        // Keep the last list and poll again: the managers may be without a leader for a moment.
        if (isPassing(error)) return nodes;
        throw error;
      });
    }
    return unknown(nodes).length > 0 && env.now() < deadline ? AGAIN : nodes;
  });
}
