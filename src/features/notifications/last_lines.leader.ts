/** Reads the last line that a failed task has logged, for the message about its failure. */
import type { Clock } from "@/src/base/clock.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import type { View } from "@/src/model/view.ts";
import { UPDATE_CALLS } from "@/src/features/updates/job/model/update_calls.ts";
import { type Described, withLogLine } from "./core/causes.ts";

/** An alert waits no longer than this for a log. */
const WAIT_MS = 3_000;
/** Further causes of the same moment go without their logs. */
const MAX_LOGS = 8;

interface Link extends NodeLink {
  readonly store: View;
  readonly clock: Clock;
}

/** The causes with the ends of their logs. The node hides the task's secrets. Never rejects. */
export async function withLastLines(
  link: Link,
  causes: readonly Described[],
  leading: AbortSignal,
): Promise<Described[]> {
  const asked = causes.filter(({ logOf }) => logOf).slice(0, MAX_LOGS);
  if (asked.length === 0) return [...causes];
  const late = new AbortController();
  const cancel = link.clock.after(WAIT_MS, () => late.abort());
  const signal = AbortSignal.any([leading, late.signal]);
  const withLine = async (cause: Described) =>
    asked.includes(cause) ? withLogLine(cause, await lastLine(link, cause.logOf!, signal)) : cause;
  return await Promise.all(causes.map(withLine)).finally(cancel);
}

async function lastLine(link: Link, taskId: string, signal: AbortSignal): Promise<string> {
  const task = link.store.get("task", taskId);
  const container = task?.Status.ContainerStatus?.ContainerID;
  if (!task?.NodeID || !container) return "";
  const log = await callNode(link, task.NodeID, UPDATE_CALLS["update-log"], { container }, {
    signal,
  }).catch(() => "");
  return log.trimEnd().split("\n").at(-1)!;
}
