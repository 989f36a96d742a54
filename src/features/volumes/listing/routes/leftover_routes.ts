/**
 * The routes of `fleet volume prune`, and the rows of set-aside data in the list of volumes. A
 * prune never deletes data that a running job needs. It deletes a checkpoint, a previous copy or
 * data that may exist nowhere else only if a person names its id.
 */
import { nodeLink } from "@/src/api/node_answer.ts";
import { messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { AnswerOf } from "@/src/model/calls/node_call.ts";
import { dueCopies } from "../../standby/core/due_copies.ts";
import { bool, list, obj, opt, str } from "@/src/model/json.ts";
import type { View } from "@/src/model/view.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import type { Backend } from "@/src/api/backend.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { mayBeReplaced, reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { lossOf, nodesWithVolumes } from "../../inventory/core/volume_users.ts";
import {
  type AsideVolume,
  isPrunedOnlyById,
  isUniqueKind,
  nameOfAside,
} from "../../set_aside/aside_volume.model.ts";

/** `Named` says that a person has named the id, and so allows the deletion of a last copy. */
const Chosen = obj({ Aside: list(obj({ ID: str, Node: str, Named: opt(bool) })) });

type NamedNode = { readonly id: string; readonly name: string };

/**
 * The rows for a node's set-aside data. `NeededBy` names the kind of running work that needs the
 * data, and `LastBecause` says why it may be the last copy of lost data.
 */
export function asideRows(
  view: View,
  node: NamedNode,
  { Aside }: Pick<AnswerOf<typeof DATA_CALLS["volume-sizes"]>, "Aside">,
): AsideVolume[] {
  // An unfinished transfer to this node is needed if a standby copy that is due can continue it.
  const copying = dueCopies(view, Date.now()).filter(({ to }) => to === node.id);
  return Aside.map(({ id: ID, bytes: Bytes, kind, until, isPartial }) => {
    const name = nameOfAside(ID);
    const volume = view.get("volume", name);
    const isCopied = ID.endsWith("@unfinished") && copying.some((due) => due.names.includes(name));
    const copyJob = isCopied ? "copy" : "";
    // A running job that may replace the volume's data, such as a restore, needs its old data too.
    const neededBy = mayBeReplaced(volume) ? reservationOf(volume)!.Kind : copyJob;
    // A standby copy is set aside with the kind `copy` only when its source has lost data.
    const loss = kind === "copy" ? "its source has lost data since" : lossOf(view, name);
    return {
      ID,
      Node: node.name,
      Bytes,
      ...(kind === undefined ? {} : { Kind: kind }),
      ...(isPartial && { IsPartial: true }),
      ...(isUniqueKind(kind) && { IsUnique: true }),
      ...(until === undefined ? {} : { Until: until }),
      ...(neededBy === "" ? {} : { NeededBy: neededBy }),
      ...(loss === undefined ? {} : { LastBecause: loss }),
    };
  });
}

/** The route that deletes data that was set aside, except what running work needs. */
export const leftoverRoutes: readonly Route[] = [
  route("POST /fleet/volumes/prune-listed", "Delete the listed set-aside data", {
    body: [Chosen, "prune"],
    async serve(c, { backend, body: { Aside } }) {
      const isChosen = (row: AsideVolume) =>
        Aside.some(({ ID, Node, Named }) =>
          ID === row.ID && Node === row.Node && (Named || !isPrunedOnlyById(row))
        );
      const nodes = Aside.map(({ Node }) => Node);
      return c.json(await prune(backend, isChosen, c.req.raw.signal, nodes));
    },
  }),
];

/**
 * Deletes the chosen set-aside data on the nodes in `nodeNames`. A node that
 * fails becomes an entry of `Problems`, and does not stop the others.
 */
async function prune(
  backend: Backend,
  isChosen: (row: AsideVolume) => boolean,
  signal: AbortSignal,
  nodeNames: readonly string[],
): Promise<{ Deleted: AsideVolume[]; Problems: string[] }> {
  const deleted: AsideVolume[] = [];
  const problems: string[] = [];
  const { value: nodes } = await backend.read(nodesWithVolumes);
  const chosenNodes = nodes.filter((node) => nodeNames.includes(node.name));
  await Promise.all(chosenNodes.map(async (node) => {
    try {
      const rows = await readRows(backend, node, signal);
      for (const row of rows.filter((row) => isChosen(row) && !row.NeededBy)) {
        if (await deleteOnNode(backend, node, row, signal)) deleted.push(row);
      }
    } catch (error) {
      problems.push(`${node.name}: ${messageOf(error)}`);
    }
  }));
  return { Deleted: deleted.sort((a, b) => a.ID < b.ID ? -1 : 1), Problems: problems.sort() };
}

/** Asks a node for its set-aside data. */
async function readRows(
  backend: Backend,
  node: NamedNode,
  signal: AbortSignal,
): Promise<AsideVolume[]> {
  const call = DATA_CALLS["volume-sizes"];
  const answer = await callNode(nodeLink(backend), node.id, call, {}, { signal });
  const { value: rows } = await backend.read((view) => asideRows(view, node, answer));
  return rows;
}

/** Returns whether the node has deleted the row's data. */
async function deleteOnNode(
  backend: Backend,
  node: NamedNode,
  row: AsideVolume,
  signal: AbortSignal,
): Promise<boolean> {
  await acceptEarlierLoss(backend, node.id, row.ID, signal);
  const call = DATA_CALLS["data-prune"];
  const ids = await callNode(nodeLink(backend), node.id, call, { ids: [row.ID] }, { signal });
  if (ids.length > 0) await endLossOf(backend, node.id, nameOfAside(row.ID), signal);
  return ids.length > 0;
}

/**
 * Ends the problem of a last good copy that a failover or a move has outlived. That comes before
 * the deletion, because nothing could end the problem afterwards.
 */
async function acceptEarlierLoss(
  backend: Backend,
  nodeId: string,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const name = nameOfAside(id);
  const goodAt = id.slice(name.length + 1);
  const { value: isRecorded } = await backend.read((view) =>
    view.get("volume", name)?.Places.some(({ Lost }) => Lost?.GoodAt === goodAt)
  );
  if (isRecorded) await backend.call("volume.loss-accepted", { name, nodeId, goodAt }, signal);
}

/** Deleting the last good copy accepts the loss. If this fails, the next copy ends the problem. */
async function endLossOf(
  backend: Backend,
  nodeId: string,
  name: string,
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
