/**
 * Lets other routes, such as a deployment, ask nodes which data they have now, because their last
 * reports can be a minute old. A `Question` lists volumes and folders, each with the nodes to ask.
 */
import type { Backend } from "@/src/api/backend.ts";
import type { NodesData, Question } from "@/src/api/data_feature.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { kindOf } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { perform } from "@/src/core/control/perform.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { reportsData } from "@/src/core/data/location/nodes_to_ask.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { isUnlisted, nameBatches } from "@/src/model/data/task_data.ts";
import type { Stranger } from "@/src/model/data/stranger.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import { asideIn, goneNames, withCompanions } from "../../set_aside/entry_lists.core.ts";
import { DATA_CALLS, type NodeTree } from "../../jobs/data_calls.model.ts";
import type { View } from "@/src/model/view.ts";

/**
 * The time for all nodes of one question. Going on without a node's answer is safe, because the
 * node checks its data itself before it starts a task.
 */
const ASK_TIMEOUT_MS = 5_000;
const MAX_ASKED = 16;
const REMOVE_TIMEOUT_MS = 10 * 60_000;

export const nodesData = (backend: Backend, signal: AbortSignal): NodesData => ({
  async refresh(question) {
    const answers = await askNodes(backend, question, signal, refreshNode);
    if (answers.size > 0) await recordSetAsideData(backend, question, signal);
    return answers;
  },
  strangers: (question) => askNodes(backend, question, signal, listStrangers),
  setAside: (question) => askNodes(backend, question, signal, listKeptIds),
  async remove(name, nodeId) {
    const args = { name, afterTasks: true };
    const options = { signal: AbortSignal.any([signal, AbortSignal.timeout(REMOVE_TIMEOUT_MS)]) };
    try {
      await callNode(nodeLink(backend), nodeId, DATA_CALLS["volume-remove"], args, options);
    } catch (error) {
      if (kindOf(error) !== "not-found") throw error;
    }
  },
  async forget(name, nodeId) {
    // The record must follow the data, even if the client has gone.
    await backend.call("volume.forget", { name, nodeId }, AbortSignal.timeout(ASK_TIMEOUT_MS));
  },
});

/** The volumes and folders of a question that concern one node. */
interface NodeRequest {
  readonly nodeId: string;
  readonly names: readonly string[];
  readonly signal: AbortSignal;
}

/** Returns the answers of the ready nodes, by their ids. Failures are left out. */
async function askNodes<T>(
  backend: Backend,
  question: Question,
  callerSignal: AbortSignal,
  ask: (backend: Backend, request: NodeRequest) => Promise<T>,
): Promise<Map<string, T>> {
  const answers = new Map<string, T>();
  if (question.length === 0) return answers;
  const ids = new Set(question.flatMap(({ nodeIds }) => nodeIds));
  const { value: nodes } = await backend.read(
    (view) => [...ids].flatMap((id) => view.get("node", id) ?? []),
    callerSignal,
  );
  const able = nodes.filter((node) => node.Status.State === "ready" && reportsData(node));
  const signal = AbortSignal.any([callerSignal, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
  await runPool(able, { limit: MAX_ASKED, signal }, async ({ ID: nodeId }) => {
    const names = question.filter(({ nodeIds }) => nodeIds.includes(nodeId)).map(({ name }) =>
      name
    );
    await ask(backend, { nodeId, names: [...new Set(names)], signal })
      .then((answer) => answers.set(nodeId, answer), () => {});
  });
  callerSignal.throwIfAborted();
  return answers;
}

/** Asks a node for its data, and stores the answer by the rules of the leader's own reports. */
async function refreshNode(
  backend: Backend,
  { nodeId, names, signal }: NodeRequest,
): Promise<readonly NodeData[]> {
  const { value: asked } = await backend.read((view) => stateBeforeRequest(view, nodeId), signal);
  // A node lists its named volumes by itself. Folders and anonymous volumes must be named.
  const folders = names.filter(isUnlisted);
  const data: NodeData[] = [];
  for (const batch of nameBatches(folders)) {
    const args = { folders: batch };
    data.push(...await callNode(nodeLink(backend), nodeId, DATA_CALLS.data, args, { signal }));
  }
  const report = { nodeId, asked, volumes: [], exact: { data, folders } };
  // A trial in a transaction that is thrown away shows whether the report is worth a write.
  const { value: changesStore } = await backend.read((view) => {
    const trial = new Transaction(view, Date.now());
    perform({ tx: trial, nowMs: trial.nowMs } as ControlContext, "volume.report", report);
    return trial.size > 0;
  }, signal);
  if (changesStore) await backend.call("volume.report", report, signal);
  return data;
}

/** With this, the leader can tell whether fleet has replaced data while the node was answering. */
function stateBeforeRequest(view: View, nodeId: string) {
  const usedAt = Object.fromEntries(
    [...view.all("volume")].filter((volume) => placeOn(volume, nodeId))
      .map((volume) => [volume.ID, placeOn(volume, nodeId)!.UsedAt ?? ""]),
  );
  return { index: view.index, usedAt };
}

/**
 * If data has just turned out to be lost, records the older versions that nodes have "set aside"
 * after a move or a restore. The caller is about to refuse its request, and offers these versions
 * in its error. So it cannot wait for the leader's own search.
 */
async function recordSetAsideData(
  backend: Backend,
  question: Question,
  signal: AbortSignal,
): Promise<void> {
  const { value: losses } = await backend.read((view) => newLosses(view, question), signal);
  const answers = await askNodes(backend, losses, signal, listKept);
  const names = losses.map(({ name }) => name);
  const entries = [...answers].flatMap(([nodeId, trees]) => asideIn(trees, nodeId, names));
  const lists = [...Map.groupBy(entries, ({ name }) => name)]
    .map(([name, found]) => ({ name, aside: found.map(({ data }) => data) }));
  if (lists.length > 0) await backend.call("volume.aside", { lists }, signal);
}

/**
 * A question to all nodes about the lost data in `question` that nobody has searched for yet. It
 * includes the "companions": the other data of the same tasks, which must be of the same time.
 */
function newLosses(view: View, question: Question): Question {
  // A volume's `Aside` has the result of an earlier search.
  const lost = goneNames(view).filter((name) =>
    !view.get("volume", name)!.Aside && question.some((entry) => entry.name === name)
  );
  const nodeIds = [...view.all("node")].map(({ ID }) => ID);
  return withCompanions(view, lost).map((name) => ({ name, nodeIds }));
}

async function listKept(
  backend: Backend,
  { nodeId, names, signal }: NodeRequest,
): Promise<NodeTree[]> {
  const call = DATA_CALLS["kept-trees"];
  const answers = await Promise.all(
    nameBatches(names).map((batch) =>
      callNode(nodeLink(backend), nodeId, call, { names: batch, measure: "age" }, { signal })
    ),
  );
  return answers.flatMap(({ Trees }) => Trees).filter(({ name }) => names.includes(name));
}

async function listKeptIds(backend: Backend, request: NodeRequest): Promise<string[]> {
  const trees = await listKept(backend, request);
  return trees.filter(({ reason }) => reason !== "unfinished")
    .map(({ name, time }) => `${name}@${time}`);
}

/** The node's containers outside fleet that mount the data. */
async function listStrangers(
  backend: Backend,
  { nodeId, names, signal }: NodeRequest,
): Promise<Stranger[]> {
  const call = DATA_CALLS["data-users"];
  const users: Stranger[] = [];
  for (const batch of nameBatches(names)) {
    users.push(...await callNode(nodeLink(backend), nodeId, call, { names: batch }, { signal }));
  }
  return users;
}
