/**
 * Notices a second cluster. After `--force-new-cluster`, the dropped managers normally return as
 * workers. If they get a leader of their own instead, both clusters run the same apps, each on its
 * own data, and no message passes between them. So a manager asks the dropped ones for their leader.
 */
import { formatHostPort, parseHostPort } from "../../base/addresses.ts";
import { sleep, untilBeat } from "../../base/clock.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { clusterOf } from "../../model/view.ts";
import { DEFAULT_PORT } from "../../model/nodes/node_ports.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import type { Running } from "./running.ts";

const ASK_EVERY_MS = 15_000;
const ASK_TIMEOUT_MS = 2_000;

/** A node that has left by itself, and a worker, have `MayReturn`. A session clears both fields. */
const isDroppedManager = (node: Node): boolean =>
  node.HostnameReleased === true && node.MayReturn === undefined;

/** Ends when no dropped manager is left, or when the node halts or is demoted. */
export async function watchForSecondCluster(
  { clock, logger }: FleetNodeOptions,
  running: Running,
): Promise<void> {
  const { signal } = running.lifetime;
  while (running.manager) {
    await sleep(clock, untilBeat(clock, ASK_EVERY_MS), signal).catch(() => {});
    const store = running.manager?.store;
    if (signal.aborted || !store) return;
    const dropped = [...store.all("node")].filter(isDroppedManager);
    if (dropped.length === 0 && clusterOf(store)) return;
    for (const node of dropped) {
      if (await hasOtherLeader(running, node)) {
        logger.faults?.note("second-cluster", nodeName(node));
      }
    }
  }
}

/** False if the node does not answer, or knows no leader. */
async function hasOtherLeader(running: Running, { ID, Status }: Node): Promise<boolean> {
  if (!Status.Addr) return false;
  const { port } = parseHostPort(running.identity.advertiseAddr, DEFAULT_PORT);
  const address = formatHostPort({ host: Status.Addr, port });
  const limits = { timeoutMs: ASK_TIMEOUT_MS, signal: running.lifetime.signal };
  try {
    const caller = await running.dialer.connect(address, { ...limits, expectNodeId: ID });
    const leader = await caller.call("cluster.leader", {}, limits)
      .finally(() => caller.close()) as { nodeId: string };
    return running.manager?.members().every(({ nodeId }) => nodeId !== leader.nodeId) ?? false;
  } catch {
    return false;
  }
}
