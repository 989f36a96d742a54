/** The routes that prune kept trees, and download one. `GET /fleet/volumes` lists them. */
import type { Backend } from "@/src/api/backend.ts";
import { STREAM_HEADER } from "@/src/api/front/write_response.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { plainText } from "@/src/api/routes/query.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { bool, list, obj, opt, str } from "@/src/model/json.ts";
import { nodesWithVolumes } from "../inventory/core/volume_users.ts";
import { DATA_CALLS } from "../jobs/data_calls.model.ts";
import { KEPT_ID, type KeptTree, whyPruneSpares } from "./kept_tree.model.ts";
import { leftTrees, reportedTrees } from "./kept_trees.core.ts";

/** `Named` says that a person has given the id. */
const PruneBody = obj({ Trees: list(obj({ ID: str, NodeID: str, Named: opt(bool) })) });

export const keptRoutes: readonly Route[] = [
  /** A node that fails becomes an entry of `Problems`, and does not stop the others. */
  route("POST /fleet/volumes/prune-listed", "Delete the listed kept trees", {
    body: [PruneBody, "prune"],
    async serve(c, { backend, body: { Trees } }) {
      const { signal } = c.req.raw;
      const isChosen = (tree: KeptTree) =>
        Trees.some(({ ID, NodeID, Named = false }) =>
          ID === tree.ID && NodeID === tree.NodeID && !whyPruneSpares(tree, Named)
        );
      const { value: nodes } = await backend.read(nodesWithVolumes);
      const chosenNodes = nodes.filter(({ id }) => Trees.some(({ NodeID }) => NodeID === id));
      const Deleted: KeptTree[] = [];
      const Problems: string[] = [];
      await Promise.all(chosenNodes.map(async (node) => {
        try {
          for (const tree of (await treesOn(backend, node.id, signal)).filter(isChosen)) {
            if (await deleteTree(backend, tree, signal)) Deleted.push(tree);
          }
        } catch (error) {
          Problems.push(`${node.name}: ${messageOf(error)}`);
        }
      }));
      return c.json({ Deleted, Problems: Problems.sort() });
    },
  }),
  route("GET /fleet/volumes/:id/download", "Download a kept tree as a tar archive", {
    query: { node: plainText },
    async serve(c, { backend, query }) {
      const { signal } = c.req.raw;
      const id = c.req.param("id");
      const [, name, time = ""] = KEPT_ID.exec(id) ?? [];
      if (name === undefined) {
        throw new FleetError("invalid", `${id} is not of the form NAME@TIME: see fleet volume ls`);
      }
      const { value: nodeId } = await backend.read((view) =>
        lookUp(view, "node", query.node ?? "").ID
      );
      const isLeft = await findLeft(backend, { ID: id, NodeID: nodeId }) !== undefined;
      await backend.call("volume.download", { name }, signal);
      const call = DATA_CALLS["kept-archive"];
      const args = { name, time, isLeft };
      const archive = await callNode(nodeLink(backend), nodeId, call, args, { signal });
      const headers = { "content-type": "application/x-tar", [STREAM_HEADER]: "1" };
      return c.body(ReadableStream.from(archive), 200, headers);
    },
  }),
];

/** A node's kept trees, without sizes. */
async function treesOn(backend: Backend, nodeId: string, signal: AbortSignal): Promise<KeptTree[]> {
  const call = DATA_CALLS["kept-trees"];
  const { Trees } = await callNode(nodeLink(backend), nodeId, call, {}, { signal });
  const { value } = await backend.read((view, nowMs) => [
    ...reportedTrees(view, nodeId, Trees, nowMs),
    ...leftTrees(view).filter(({ NodeID }) => NodeID === nodeId),
  ]);
  return value;
}

async function findLeft(
  backend: Backend,
  { ID, NodeID }: Pick<KeptTree, "ID" | "NodeID">,
): Promise<KeptTree | undefined> {
  const { value: trees } = await backend.read(leftTrees);
  return trees.find((tree) => tree.ID === ID && tree.NodeID === NodeID);
}

/** Returns whether the tree was deleted. */
async function deleteTree(backend: Backend, tree: KeptTree, signal: AbortSignal): Promise<boolean> {
  if (tree.Reason === "left") return await deleteLeftVolume(backend, tree, signal);
  await acceptEarlierLoss(backend, tree, signal);
  const call = DATA_CALLS["data-prune"];
  const ids = await callNode(nodeLink(backend), tree.NodeID, call, { ids: [tree.ID] }, { signal });
  if (ids.length > 0) await endLossOf(backend, tree, signal);
  return ids.length > 0;
}

async function deleteLeftVolume(
  backend: Backend,
  tree: KeptTree,
  signal: AbortSignal,
): Promise<boolean> {
  // The deletions before this one can have taken minutes, in which tasks can have come back.
  const now = await findLeft(backend, tree);
  if (!now || now.NeededBy) return false;
  const { Name: name, NodeID: nodeId } = tree;
  await callNode(nodeLink(backend), nodeId, DATA_CALLS["volume-remove"], { name }, { signal });
  await backend.call("volume.forget", { name, nodeId, isOldData: true }, signal);
  return true;
}

/**
 * Ends the problem of a last good copy that a failover or a move has outlived. That comes before
 * the deletion, because nothing could end the problem afterwards.
 */
async function acceptEarlierLoss(
  backend: Backend,
  { ID, Name: name, NodeID: nodeId }: KeptTree,
  signal: AbortSignal,
): Promise<void> {
  const goodAt = ID.slice(name.length + 1);
  const { value: isRecorded } = await backend.read((view) =>
    view.get("volume", name)?.Places.some(({ Lost }) => Lost?.GoodAt === goodAt)
  );
  if (isRecorded) await backend.call("volume.loss-accepted", { name, nodeId, goodAt }, signal);
}

/** Deleting the last good copy accepts the loss. If this fails, the next copy ends the problem. */
async function endLossOf(
  backend: Backend,
  { Name: name, NodeID: nodeId }: KeptTree,
  signal: AbortSignal,
): Promise<void> {
  const { value: hasLoss } = await backend.read((view) =>
    view.get("volume", name)?.Copies?.some(({ NodeID, Lost }) => NodeID === nodeId && Lost)
  );
  if (!hasLoss) return;
  await callNode(nodeLink(backend), nodeId, DATA_CALLS["copy-state"], { names: [name] }, { signal })
    .then((states) => backend.call("volume.copies-checked", { nodeId, states }, signal))
    .catch(() => {});
}
