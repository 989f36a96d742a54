/**
 * Finds out whether a copy that begins now is a last copy. The store says that no task will start,
 * but only the node knows that all have ended.
 */
import { sleep } from "@/src/base/clock.ts";
import { settledTimes } from "@/src/core/data/failover/last_copies.ts";
import { writesTo } from "@/src/core/data/failover/planned_stops.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import type { DueCopy } from "../core/due_copies.ts";

/** A last copy waits this long for tasks to end. A later attempt then waits again. */
const MAX_WAIT_MS = 30_000;
const POLL_MS = 500;

/**
 * The `SettledAt` of each stopped volume and folder, by name; empty while a task still writes to
 * one of them. Only a copy of the kind `last` waits for such a task.
 */
export async function stoppedData(
  work: VolumeWork,
  due: DueCopy,
  signal: AbortSignal,
): Promise<Record<string, string>> {
  const { store, clock } = work.options;
  const untilMs = clock.monotonic() + (due.kind === "last" ? MAX_WAIT_MS : 0);
  for (;;) {
    const settled = settledTimes(store, due);
    const names = Object.keys(settled);
    if (names.length === 0 || !await hasWriter(work, due.from, names, signal)) return settled;
    if (clock.monotonic() >= untilMs) return {};
    await sleep(clock, POLL_MS, signal);
  }
}

/** Asks the node whether a container of a task can still write to the data. */
export async function hasWriter(
  { options }: VolumeWork,
  nodeId: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<boolean> {
  const ids = await callNode(options, nodeId, DATA_CALLS["data-tasks"], { names }, { signal });
  // A task that only mounts a folder around the data, such as a file manager, does not count. A
  // task of a removed service is no longer in the store, and counts.
  return ids.some((id) => {
    const task = options.store.get("task", id);
    return !task || names.some((name) => writesTo(task, name));
  });
}
