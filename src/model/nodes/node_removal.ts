/** Computes the changes to the store that remove nodes from the cluster. */
import type { Volume, VolumePlace } from "../data/volume.ts";
import { timeText } from "../meta.ts";
import { type Node, nodeName } from "./node.ts";
import { isTerminal } from "../tasks/task_state.ts";
import { type Change, clusterOf, type View } from "../view.ts";

/**
 * A removed node's certificates stay blocked for this long after they expire, in case clocks
 * differ.
 */
const BLOCK_GRACE_MS = 7 * 24 * 3600 * 1000;
const DEFAULT_CERTIFICATE_MS = 90 * 24 * 3600 * 1000;

/**
 * The changes that remove nodes, mark their unfinished tasks as orphaned, and block their
 * certificates. The records of their data stay, and get the nodes' names.
 */
export function nodeRemoval(view: View, nodes: readonly Node[], nowMs: number): Change[] {
  const cluster = clusterOf(view);
  if (nodes.length === 0 || !cluster) return [];
  const BlockedNodes = withBlockedNodes(cluster.BlockedNodes ?? {}, nodes, nowMs);
  return [
    ...orphanTasks(view, nodes, timeText(nowMs)),
    ...recordNamesInVolumes(view, nodes),
    ...nodes.map((node): Change => ({ op: "remove", table: "node", id: node.ID })),
    { op: "update", table: "cluster", object: { ...cluster, BlockedNodes } },
  ];
}

function orphanTasks(view: View, nodes: readonly Node[], now: string): Change[] {
  return nodes.flatMap((node) => [...view.tasksOfNode(node.ID)])
    .filter((task) => !isTerminal(task.Status.State))
    .map((task): Change => ({
      op: "update",
      table: "task",
      object: {
        ...task,
        Status: {
          ...task.Status,
          State: "orphaned",
          Timestamp: now,
          AppliedAt: now,
          Message: "node was removed",
        },
      },
    }));
}

/**
 * A volume's `Places` say which nodes have its data. They get the names of the removed nodes, which
 * cannot be looked up by id afterwards.
 */
function recordNamesInVolumes(view: View, nodes: readonly Node[]): Change[] {
  const removed = new Map(nodes.map((node) => [node.ID, node]));
  return [...view.all("volume")]
    .filter(({ Places }) => Places.some(({ NodeID }) => removed.has(NodeID)))
    .sort((a, b) => a.ID < b.ID ? -1 : 1)
    .map((volume): Change => {
      const Places = volume.Places.map((place) => {
        const node = removed.get(place.NodeID);
        if (!node) return place;
        return { ...withRemovalStop(volume, place, node), NodeName: nodeName(node) };
      });
      return { op: "update", table: "volume", object: { ...volume, Places } };
    });
}

/** The removal of a running node is a planned stop, so its older standby copies must not start. */
function withRemovalStop(volume: Volume, place: VolumePlace, node: Node): VolumePlace {
  const isCopied = volume.Copies?.some(({ From }) => From === node.ID);
  if (!isCopied || place.Stop || node.Status.State === "down") return place;
  return { ...place, Stop: { Cause: "removal" } };
}

/** Adds the nodes to `blocked`, which has the end of each block by node id. Drops ended blocks. */
function withBlockedNodes(
  blocked: Readonly<Record<string, string>>,
  nodes: readonly Node[],
  nowMs: number,
): Record<string, string> {
  const stillBlocked = Object.entries(blocked).filter(([, until]) => Date.parse(until) > nowMs);
  const added = nodes.map(({ ID, CertificateExpiry: expiry }) => {
    const endMs = expiry ? Date.parse(expiry) : nowMs + DEFAULT_CERTIFICATE_MS;
    return [ID, timeText(endMs + BLOCK_GRACE_MS)] as const;
  });
  return Object.fromEntries([...stillBlocked, ...added]);
}

/** The reason with which the leader ends the session of a removed node. */
export const SESSION_OF_REMOVED = "the node was removed from the cluster";

/** The reason with which managers refuse a removed node. */
export const removedSentence = (nodeId: string): string =>
  `node ${nodeId} was removed from the cluster`;

/**
 * Whether the failure of a session tells the node `nodeId` that it was removed. These two
 * sentences are the only sign of that, also between versions, so their words must not change.
 */
export const saysRemoved = (failure: string, nodeId: string): boolean =>
  failure.includes(SESSION_OF_REMOVED) || failure.includes(removedSentence(nodeId));
