/**
 * Answers the leader's calls that replace data. The node's guard first checks that the data is on
 * the expected disk, and that no task uses it.
 */
import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import type { DataGuard } from "../guard/node/data_guard.ts";
import { replaceStep, type Sources } from "../request_sources.adapters.ts";
import type { ReplaceRequest, ReplaceStep } from "../replace/model/replacement.ts";
import { REPLACE_CALLS } from "../replace/model/replace_calls.ts";

export function replaceCalls(guard: DataGuard, sources: Sources): NodeCalls {
  return serveCalls(REPLACE_CALLS, {
    "data-replace": async ({ step, request }, { signal }) => {
      const names = request.parts.map(({ name }) => name);
      if (needsMountedDisk(step, request)) await guard.checkTarget(names, signal);
      const needsStoppedTasks = step === "complete" || step === "replace";
      if (needsStoppedTasks) guard.checkUnused(names);
      return await replaceStep(sources, step, request, signal);
    },
    "data-untouched": (job, { signal }) => sources.volumes.received.isUntouched(job, signal),
  });
}

/** Whether this step must refuse data whose disk is not mounted. */
function needsMountedDisk(step: ReplaceStep, request: ReplaceRequest): boolean {
  // `aside` is old data that this node has kept when it replaced it.
  const isRestore = request.source === "repository" || request.source === "aside";
  // `plan`, `stage` and `complete` prepare, `replace` swaps the files, and `drop` cleans up.
  const isPreparing = step !== "replace" && step !== "drop";
  // After the loss of all machines, a new machine need not have the mounts of the lost one.
  return isRestore && isPreparing && !request.isNewMachine;
}
