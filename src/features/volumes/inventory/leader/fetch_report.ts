/**
 * Asks one node which volumes and folders it has, and stores its answer. The leader does this
 * whenever `volume_reports.ts` finds that the store may be out of date.
 */
import { callNode } from "@/src/model/calls/call_node.ts";
import { reportMayBeOutdated, reportVolumes } from "../core/volume_reports.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import { reportsData } from "@/src/core/data/location/nodes_to_ask.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { dataOf } from "@/src/core/data/location/task_data.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { innerMounts, isUnlisted, nameBatches } from "@/src/model/data/task_data.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { NodeData, Volume } from "@/src/model/data/volume.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import type { LeaderVolumesOptions } from "../../jobs/volume_work.leader.ts";
import { addsToStore } from "../core/recall_after_restore.ts";
import type { View } from "@/src/model/view.ts";
import { keepsFolder } from "../core/running_users.ts";

const ASK_TIMEOUT_MS = 15_000;
/** A node's records must fit in one entry of the log. This is room for about 2,000 slots. */
const MAX_RECALL_CHARS = 500_000;

type Report = ControlArgs<"volume.report">;

/**
 * Asks the node, and stores its answer. Returns false if the answer was outdated on arrival,
 * because fleet has replaced some of the data meanwhile.
 * @param pendingTasks returns the tasks that are not placed yet, whose folders the node may have
 */
export async function fetchReport(
  leader: LeaderVolumesOptions,
  nodeId: string,
  pendingTasks: () => Task[],
  signal: AbortSignal,
): Promise<boolean> {
  const { store, clock, perform } = leader;
  // A node is `Unheard` from a restore of the cluster until it has handed back its own records.
  if (store.get("node", nodeId)?.Unheard) await recallRecords(leader, nodeId, signal);
  if (!reportsData(store.get("node", nodeId))) return true;
  const stored = volumesStoredOn(store, nodeId);
  const usedAt = Object.fromEntries(
    stored.map((volume) => [volume.ID, placeOn(volume, nodeId)!.UsedAt ?? ""]),
  );
  // The state before the question shows later which records have changed during the answer.
  const asked = { index: store.index, usedAt };

  const timeout = new AbortController();
  const cancelTimeout = clock.after(ASK_TIMEOUT_MS, () => timeout.abort());
  const limited = AbortSignal.any([signal, timeout.signal]);
  const answer = await askNode(leader, { nodeId, stored, pendingTasks }, limited)
    .finally(cancelTimeout);

  const isOutdated = volumesStoredOn(store, nodeId)
    .some((volume) => reportMayBeOutdated(volume, nodeId, asked));
  const report = { nodeId, asked, ...answer };
  if (wouldChangeStore(leader, report)) await perform("volume.report", report);
  return !isOutdated;
}

/** After a restore of the cluster, stores the node's own records, which may be newer. */
async function recallRecords(
  leader: LeaderVolumesOptions,
  nodeId: string,
  signal: AbortSignal,
): Promise<void> {
  const { store, perform } = leader;
  const call = DATA_CALLS["data-recall"];
  const answer = reportsData(store.get("node", nodeId))
    ? await callNode(leader, nodeId, call, { node: nodeId }, { signal })
    : [];
  const records = [];
  let chars = 0;
  for (const record of answer) {
    if (!addsToStore(store, record)) continue;
    chars += JSON.stringify(record).length;
    if (chars > MAX_RECALL_CHARS) break;
    records.push(record);
  }
  await perform("volume.recall", { nodeId, records });
}

interface Request {
  readonly nodeId: string;
  /** The volumes and folders that the store has for the node. */
  readonly stored: readonly Volume[];
  readonly pendingTasks: () => Task[];
}

async function askNode(
  leader: LeaderVolumesOptions,
  request: Request,
  signal: AbortSignal,
): Promise<Pick<Report, "volumes" | "exact">> {
  const { nodeId } = request;
  const folders = unlistedNames(leader.store, request);
  const data: NodeData[] = [];
  for (const batch of nameBatches(folders)) {
    data.push(...await callNode(leader, nodeId, DATA_CALLS.data, { folders: batch }, { signal }));
  }
  return { volumes: [], exact: { data, folders } };
}

/** The folders and anonymous volumes to ask about. By itself, a node lists only named volumes. */
function unlistedNames(view: View, { nodeId, stored, pendingTasks }: Request): string[] {
  const mounted = [...view.tasksOfNode(nodeId), ...pendingTasks()]
    .filter(({ Status }) => !isTerminal(Status.State))
    .flatMap((task) =>
      [...dataOf(view, task), ...innerMounts(task.Spec)]
        .filter(({ name }) => keepsFolder(task, name))
    )
    .map(({ name }) => name);
  return [...new Set([...stored.map(({ ID }) => ID), ...mounted])].filter(isUnlisted).sort();
}

/**
 * Whether a report would change the store. A report also records which tasks use the volumes, so
 * it can change the store even if the names are the same.
 */
export function wouldChangeStore({ store, clock }: LeaderVolumesOptions, report: Report): boolean {
  const tx = new Transaction(store, clock.now());
  reportVolumes({ tx, nowMs: clock.now() }, report);
  return tx.size > 0;
}

export function volumesStoredOn(view: View, nodeId: string): Volume[] {
  return [...view.all("volume")].filter((volume) => placeOn(volume, nodeId));
}
