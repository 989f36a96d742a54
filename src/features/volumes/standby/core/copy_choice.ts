/**
 * `fleet volume use-copy`: a person replaces a volume's data with its standby copy on another node.
 * This chooses the copy, orders the failover, and waits until the node has put the copy in place.
 */
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { isAway } from "../../inventory/core/volume_records.ts";
import { type CopiedSet, copiedSetOf, sourcesOf } from "@/src/core/data/failover/copied_sets.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { withFirst } from "@/src/core/data/waits/loss.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { type UsableCopy, usableCopy } from "@/src/core/data/failover/failovers.ts";
import { slotName } from "@/src/model/tasks/task.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { Backend } from "@/src/api/backend.ts";
import { foundVolume } from "../../inventory/routes/data_name.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { knowsCall } from "@/src/model/calls/node_call.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { timeText } from "@/src/model/meta.ts";
import { nodeName } from "@/src/model/nodes/node.ts";
import { roomPlan } from "../../replace/model/old_data_words.ts";
import { REPLACE_CALLS } from "../../replace/model/replace_calls.ts";
import { tasksWith } from "../../inventory/core/volume_users.ts";

const ADOPT_TIMEOUT_MS = 10 * 60_000;
const ADOPT_POLL_MS = 100;

/**
 * Returns the time at which the copy was made.
 * @throws FleetError conflict, not-found, unavailable, timeout
 */
export async function useCopy(
  backend: Backend,
  name: string,
  signal: AbortSignal,
): Promise<string> {
  const { value: copy } = await backend.read((view) => chooseCopy(view, foundVolume(view, name)));
  await useCopies(backend, [{ ...copy, names: withFirst(name, copy.names) }], signal);
  return copy.at;
}

/**
 * Replaces several sets of data with their copies on the nodes `nodeId`. It checks the room for all
 * of them before it replaces any.
 */
export async function useCopies(
  backend: Backend,
  copies: readonly { readonly names: readonly string[]; readonly nodeId: string }[],
  signal: AbortSignal,
): Promise<void> {
  for (const [nodeId, onNode] of Map.groupBy(copies, (copy) => copy.nodeId)) {
    await checkRoomForCopies(backend, nodeId, onNode.flatMap(({ names }) => names), signal);
  }
  // One name stands for its whole set.
  for (const { names, nodeId } of copies) {
    await backend.call("volume.take-over", { name: names[0]!, nodeId }, signal);
  }
  for (const { names, nodeId } of copies) {
    await untilCopyIsInPlace(backend, names[0]!, nodeId, signal);
  }
}

/**
 * Chooses a copy that also has all other data of the same tasks; `names` lists that data. If
 * replicas have their own data on several nodes and some of it is lost, only that is replaced.
 * @throws FleetError conflict while tasks use the data; not-found without a copy
 */
function chooseCopy(view: View, volume: Volume): UsableCopy & Pick<CopiedSet, "names"> {
  const isLost = (nodeId: string) =>
    isAway(view, nodeId) || placeOn(volume, nodeId)?.GoneAt !== undefined;
  // The sources are the nodes whose data is copied. A "set" is the data that is copied together.
  const allSources = sourcesOf(volume);
  const sources = allSources.some(isLost) ? allSources.filter(isLost) : allSources;
  for (const nodeId of sources) {
    if (!isAway(view, nodeId)) checkUnused(view, volume.ID, nodeId);
  }
  for (const set of sources.flatMap((nodeId) => copiedSetOf(view, volume.ID, nodeId) ?? [])) {
    const copy = usableCopy(view, set);
    if (copy) return { ...copy, names: set.names };
  }
  throw new FleetError(
    "not-found",
    `no node that answers has a copy of ${volume.ID} and of all other data of its tasks`,
  );
}

function checkUnused(view: View, name: string, nodeId: string): void {
  const slots = tasksWith(view, nodeId, name).map(slotName).sort();
  if (slots.length === 0) return;
  throw new FleetError(
    "conflict",
    `${slots.join(", ")} uses the data of ${dataTitle(name)} on ${nameOfNode(view, nodeId)}`,
  );
}

async function untilCopyIsInPlace(
  backend: Backend,
  name: string,
  nodeId: string,
  caller: AbortSignal,
): Promise<void> {
  const signal = AbortSignal.any([caller, AbortSignal.timeout(ADOPT_TIMEOUT_MS)]);
  for (;;) {
    const { value: volume } = await backend.read((view) => foundVolume(view, name));
    const place = placeOn(volume, nodeId);
    if (!place) throw new FleetError("unavailable", volume.CopyProblem ?? "the copy was given up");
    // The record of the node's data is marked `Adopting` until the copy is in place.
    if (!place.Adopting) return;
    if (signal.aborted) {
      throw new FleetError(
        "timeout",
        `the copy of ${name} is not in place yet: see fleet volume ls`,
      );
    }
    await new Promise((resolve) => setTimeout(resolve, ADOPT_POLL_MS));
  }
}

/**
 * Checks that a node can put its standby copies in place. This runs before a failover, because a
 * failover cannot be cancelled.
 * @throws FleetError invalid if the copies do not fit their disks
 */
async function checkRoomForCopies(
  backend: Backend,
  nodeId: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { value: node } = await backend.read((view) => view.get("node", nodeId), signal);
  const call = REPLACE_CALLS["data-replace"];
  if (!knowsCall(node, call)) return;
  const parts = names.map((name) => ({ name }));
  const request = { at: timeText(Date.now()), source: "copies", parts } as const;
  const args = { step: "plan", request } as const;
  // The sentence that says which room is missing. Undefined if the copies fit.
  let lack: string | undefined;
  try {
    const results = await callNode(nodeLink(backend), nodeId, call, args, { signal });
    lack = roomPlan(results).Overwrites?.concat(": make room on it");
  } catch (error) {
    // Other errors refuse nothing. The failover itself records a copy that is gone.
    if (kindOf(error) === "invalid") lack = messageOf(error);
  }
  signal.throwIfAborted();
  if (lack) throw new FleetError("invalid", `${nodeName(node!)}: ${lack}`);
}
