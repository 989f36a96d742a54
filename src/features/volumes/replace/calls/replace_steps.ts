/**
 * The one way in which managers have nodes replace data: for restores, updates, moves and
 * failovers. It sends one step of the job to all nodes at once.
 */
import { kindOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { type JobLink, onAllNodes, retrying, whenUnused } from "../../jobs/job_link.calls.ts";
import type { NodeShare, PartResult, ReplaceRequest, ReplaceStep } from "../model/replacement.ts";
import { REPLACE_CALLS } from "../model/replace_calls.ts";

const REPLACE = REPLACE_CALLS["data-replace"];
/**
 * Tells the node where the backup repository is, so that it leaves those files alone. Only a folder
 * is named, because the address of any other storage can contain a password.
 */
function repositoryField(view: View): Pick<ReplaceRequest, "repository"> {
  const url = clusterOf(view)?.BackupRepository?.URL;
  return url?.startsWith("/") ? { repository: url } : {};
}

interface StepHooks {
  /** Runs once `replace` may have changed some data. */
  readonly onChange?: () => void;
  /** Runs before each call to a node. If it throws, that counts as the failure of the call. */
  readonly beforeCall?: (share: NodeShare, isRepeat: boolean) => Promise<void>;
}

/** One step of one node. */
interface NodeStep {
  readonly step: ReplaceStep;
  readonly share: NodeShare;
}

/**
 * Has all nodes take a step. Returns a result for each volume or folder.
 * @throws FleetError invalid without room or consent; conflict if a container keeps using the data
 */
export async function replaceOnNodes(
  job: JobLink,
  step: ReplaceStep,
  shares: readonly NodeShare[],
  hooks: StepHooks = {},
): Promise<PartResult[]> {
  // One node's failure must not interrupt another node that is changing or deleting files.
  const mustRunToEnd = step === "replace" || step === "drop";
  const results = await onAllNodes(job, shares, (share, linkUntilFailure) => {
    const link = mustRunToEnd ? job : linkUntilFailure;
    return takeStep(link, { step, share }, hooks);
  });
  return results.flat();
}

/** Calls one node, and retries. A step that needs the app stopped also waits for its containers. */
function takeStep(
  link: JobLink,
  { step, share }: NodeStep,
  { onChange = () => {}, beforeCall }: StepHooks,
): Promise<readonly PartResult[]> {
  const { nodeId, request } = share;
  const names = request.parts.map((part) => part.name);
  const args = { step, request: { ...request, ...repositoryField(link.store) } };
  const callOnce = () => callAndReportChange(link, nodeId, args, onChange);
  const needsStop = step === "complete" || step === "replace";
  let calls = 0;
  return retrying(link, nodeId, async () => {
    const isRepeat = calls > 0;
    calls++;
    await beforeCall?.(share, isRepeat);
    return await (needsStop ? whenUnused(link, { nodeId, names }, callOnce) : callOnce());
  });
}

/** Calls `onChange` unless the node has certainly changed nothing. */
async function callAndReportChange(
  link: JobLink,
  nodeId: string,
  args: { readonly step: ReplaceStep; readonly request: ReplaceRequest },
  onChange: () => void,
): Promise<readonly PartResult[]> {
  let results: readonly PartResult[];
  try {
    results = await callNode(link, nodeId, REPLACE, args, link);
  } catch (error) {
    // A conflict comes before any change, unless the node may delete old files to make room.
    if (kindOf(error) !== "conflict" || args.request.mayOverwrite) onChange();
    throw error;
  }
  onChange();
  return results;
}

/** Deletes the staged data of a job that has ended. A node that misses this deletes it later. */
export function dropStaged(link: JobLink, shares: readonly NodeShare[]): void {
  replaceOnNodes(link, "drop", shares).catch(() => {});
}
