/** Asks a node what it really has of some standby copies, because only that node can know. */
import { callNode } from "@/src/model/calls/call_node.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { type CopyStates, DATA_CALLS } from "../../jobs/data_calls.model.ts";
import { correctedVolumes } from "../core/copy_records.ts";

interface Question {
  readonly nodeId: string;
  readonly names: readonly string[];
  /** Whether the node lists all files, to find out if something has changed them. */
  readonly examines: boolean;
}

/**
 * Returns the node's answer, and corrects the records that it contradicts. Undefined if the node
 * gives no answer.
 */
export async function checkCopies(
  { options }: VolumeWork,
  { nodeId, names, examines }: Question,
  signal: AbortSignal,
): Promise<CopyStates | undefined> {
  const call = DATA_CALLS["copy-state"];
  const states = await callNode(options, nodeId, call, { names, examines }, { signal })
    .catch(() => undefined);
  if (states && correctedVolumes(options.store, { nodeId, states }).length > 0) {
    await options.perform("volume.copies-checked", { nodeId, states });
  }
  return states;
}
