/**
 * Answers `GET /fleet/volumes`. The rows come from the store, and the nodes add the sizes, their
 * kept trees and the volumes that they have not reported yet.
 */
import { nodeLink } from "@/src/api/node_answer.ts";
import { messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { listVolumes } from "../volume_list.core.ts";
import type { View } from "@/src/model/view.ts";
import { withDrainMoves } from "../../moves/core/listed_drain_moves.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import type { Backend } from "@/src/api/backend.ts";
import { foldersForRequest } from "../../inventory/handlers/data_name.ts";
import { leftTrees, reportedTrees } from "../../kept/kept_trees.core.ts";
import type { ListedVolume } from "../../inventory/volume_list.model.ts";
import { nodesWithVolumes } from "../../inventory/core/volume_users.ts";
import type { KeptTree } from "../../kept/kept_tree.model.ts";
import { looseBoolean, plainText } from "@/src/api/routes/query.ts";
import { type Route, route } from "@/src/api/routes/route.ts";

/** How long a request waits for the nodes to measure their volumes. */
const SIZES_TIMEOUT_MS = 15_000;

interface NamedNode {
  readonly id: string;
  readonly name: string;
}

interface ListQuery {
  /** If set, no node is asked. */
  readonly brief: boolean;
  /** The id of a node. The rows then tell which data a drain of that node takes along. */
  readonly drain?: string | undefined;
  /** Leaves out what the nodes tell of data that has no record in the backend's view. */
  readonly onlyRecorded?: boolean;
}

export const listRoute: Route = route("GET /fleet/volumes", "List the volumes of all nodes", {
  right: "see",
  sight: "view",
  dashboard: "read-only",
  query: { brief: looseBoolean, drain: plainText },
  async serve(c, { backend, query, person }) {
    const onlyRecorded = person?.hideOthers ?? false;
    return c.json(await measuredVolumes(backend, { ...query, onlyRecorded }, c.req.raw.signal));
  },
});

function storedRows(view: View, { drain }: ListQuery): readonly ListedVolume[] {
  const nowMs = Date.now();
  const rows = listVolumes(view, nowMs);
  return drain ? withDrainMoves(view, rows, { nodeId: drain, nowMs }) : rows;
}

/** A node that fails is named in `Problems`. */
export async function measuredVolumes(backend: Backend, query: ListQuery, caller: AbortSignal) {
  const { value: stored } = await backend.read((view) => ({
    rows: storedRows(view, query),
    left: leftTrees(view),
    nodes: nodesWithVolumes(view),
    names: new Set(Array.from(view.all("volume"), ({ ID }) => ID)),
  }), caller);
  const signal = AbortSignal.any([caller, AbortSignal.timeout(SIZES_TIMEOUT_MS)]);
  const nodes = query.brief ? [] : stored.nodes;
  const rows = new Map(stored.rows.map((row) => [rowKey(row.NodeID, row.Name), row]));
  const isListed = (name: string) => !query.onlyRecorded || stored.names.has(name);
  const kept: KeptTree[] = [];
  const problems: string[] = [];
  await Promise.all(nodes.map(async (node) => {
    try {
      const [{ Volumes }, trees] = await Promise.all([
        askForSizes(backend, node, stored.rows, signal),
        askForTrees(backend, node, signal),
      ]);
      for (const measured of Volumes.filter(({ name }) => isListed(name))) {
        const key = rowKey(node.id, measured.name);
        rows.set(key, withSize(rows.get(key) ?? unreportedRow(measured.name, node), measured));
      }
      kept.push(...trees.filter(({ Name }) => isListed(Name)));
    } catch (error) {
      // The node's own words can be about any of its data.
      const reason = query.onlyRecorded ? "its data could not be measured" : messageOf(error);
      problems.push(`${node.name}: ${reason}`);
    }
  }));
  // Data that was left behind is still a volume of its node, so it is in both lists.
  for (const tree of stored.left) {
    const key = rowKey(tree.NodeID, tree.Name);
    const row = rows.get(key);
    if (row) rows.set(key, { ...row, KeptID: tree.ID });
    kept.push({ ...tree, Bytes: row?.Bytes });
  }
  const sortKey = ({ Name, Node }: ListedVolume) => `${Name} ${Node}`;
  return {
    Volumes: [...rows.values()].sort((a, b) => sortKey(a) < sortKey(b) ? -1 : 1),
    Kept: kept.sort((a, b) => `${a.ID} ${a.Node}` < `${b.ID} ${b.Node}` ? -1 : 1),
    Problems: problems.sort(),
  };
}

const rowKey = (nodeId: string, name: string): string => `${nodeId} ${name}`;

/** A node measures its volumes, and the folders that fit in the request. Others get no size. */
function askForSizes(
  backend: Backend,
  node: NamedNode,
  rows: readonly ListedVolume[],
  signal: AbortSignal,
) {
  const ownNames = rows.filter(({ NodeID }) => NodeID === node.id).map(({ Name }) => Name);
  const args = { names: foldersForRequest(ownNames) };
  return callNode(nodeLink(backend), node.id, DATA_CALLS["volume-sizes"], args, { signal });
}

async function askForTrees(
  backend: Backend,
  node: NamedNode,
  signal: AbortSignal,
): Promise<KeptTree[]> {
  const call = DATA_CALLS["kept-trees"];
  const args = { measure: "size" } as const;
  const { Trees } = await callNode(nodeLink(backend), node.id, call, args, { signal });
  if (Trees.length === 0) return [];
  return (await backend.read((view, nowMs) => reportedTrees(view, node.id, Trees, nowMs))).value;
}

function withSize(
  row: ListedVolume,
  { createdAt, bytes }: { readonly createdAt: string; readonly bytes?: number | undefined },
): ListedVolume {
  return {
    ...row,
    ...(createdAt === "" ? {} : { CreatedAt: createdAt }),
    ...(bytes === undefined ? {} : { Bytes: bytes }),
  };
}

/** The row for a volume that has not been reported to the managers yet. */
function unreportedRow(Name: string, node: NamedNode): ListedVolume {
  return { Name, Node: node.name, NodeID: node.id, Available: true, Tasks: [], Copies: [] };
}
