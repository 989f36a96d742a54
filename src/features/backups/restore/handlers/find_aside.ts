/** Finds the node that has the kept tree `NAME@TIME`, and plans its restore. */
import { nodeLink } from "@/src/api/node_answer.ts";
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { planAsideRestore } from "../core/aside_plan.ts";
import type { RestorePlan } from "../core/restore_plan.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import type { Backend } from "@/src/api/backend.ts";
import { nodesWithVolumes } from "@/src/features/volumes/inventory/core/volume_users.ts";
import { chooseHolder, KEPT_ID } from "@/src/features/volumes/kept/kept_tree.model.ts";
import { leftTrees, planMoveBack } from "@/src/features/volumes/kept/kept_trees.core.ts";
import type { AsideNames, OldNames } from "../core/undo_plan.ts";

const ASIDE_TIMEOUT_MS = 30_000;

/** Finds the node that has the kept tree `id`, and plans its restore. */
export async function asidePlan(
  backend: Backend,
  id: string,
  nodeId: string | undefined,
  caller: AbortSignal,
): Promise<RestorePlan> {
  const [, name = "", time = ""] = KEPT_ID.exec(id)!;
  const { value: nodes } = await backend.read(nodesWithVolumes);
  const signal = AbortSignal.any([caller, AbortSignal.timeout(ASIDE_TIMEOUT_MS)]);
  const asked = nodeId === undefined ? nodes : nodes.filter((node) => node.id === nodeId);
  const { value: allLeft } = await backend.read(leftTrees);
  const left = allLeft.filter(({ ID, NodeID }) =>
    ID === id && asked.some(({ id }) => id === NodeID)
  );
  if (left.length > 0) {
    const tree = chooseHolder(id, left);
    const { value: moveBack } = await backend.read((view) => planMoveBack(view, tree));
    const refusal = new FleetError("invalid", `${id} comes back by a move: see fleet volume move`);
    return { restores: [], problems: [refusal], moveBack };
  }
  const answers = await Promise.all(asked.map(async (node) => ({
    Node: node.name,
    nodeId: node.id,
    names: await namesSetAsideAt(backend, node.id, { id, time }, signal),
  })));
  const withFiles = answers.filter(({ names }) => names?.whole.includes(name));
  const withEmpty = answers.filter(({ names }) => names?.empty.includes(name));
  const silent = answers.filter(({ names }) => !names).map(({ Node }) => Node);
  const found = chooseHolder(id, withFiles.length > 0 ? withFiles : withEmpty, silent);
  if (found.names!.isOfPut) {
    const refusal = new FleetError("invalid", `${id} has single files: use fleet volume restore`);
    return { restores: [], problems: [refusal], putBack: { ID: id, NodeID: found.nodeId } };
  }
  // `names` is all data that the node set aside at that time, so that it can come back together.
  const { whole, empty } = found.names!;
  const aside = { name, time, nodeId: found.nodeId, names: [...whole, ...empty] };
  return (await backend.read((view) => planAsideRestore(view, aside))).value;
}

/** Asks the nodes for the data that they have set aside at `time`, and that a restore can use. */
export async function wholeAsideNames(
  backend: Backend,
  nodeIds: readonly string[],
  time: string,
  caller: AbortSignal,
): Promise<AsideNames> {
  const signal = AbortSignal.any([caller, AbortSignal.timeout(ASIDE_TIMEOUT_MS)]);
  const namesByNode = new Map<string, OldNames>();
  await Promise.all(nodeIds.map(async (nodeId) => {
    const names = await namesSetAsideAt(backend, nodeId, { time }, signal);
    if (names) namesByNode.set(nodeId, names);
  }));
  return namesByNode;
}

/**
 * The names of the data that a node has set aside at `time`. Undefined if it does not answer. A
 * copy that is not whole is left out, so that it does not hold up the restore of the others.
 */
async function namesSetAsideAt(
  backend: Backend,
  nodeId: string,
  wanted: { readonly id?: string; readonly time: string },
  signal: AbortSignal,
): Promise<(OldNames & { readonly isOfPut: boolean }) | undefined> {
  const answer = await callNode(nodeLink(backend), nodeId, DATA_CALLS["kept-trees"], {}, { signal })
    .catch((error: unknown) => {
      if (kindOf(error) === "canceled") throw error;
      return undefined;
    });
  if (!answer) return undefined;
  const usable = answer.Trees.filter(({ name, time, isPartial }) =>
    time === wanted.time && (!isPartial || `${name}@${time}` === wanted.id)
  );
  const emptyIds = (answer.Empty ?? []).filter((id) => id.endsWith(`@${wanted.time}`));
  return {
    whole: usable.map(({ name }) => name),
    empty: emptyIds.map((id) => KEPT_ID.exec(id)![1]!),
    isOfPut: usable.some(({ putBy }) => putBy !== undefined),
  };
}
