/** Reads what the nodes have saved of the logs of removed containers. */
import { compareText } from "../../base/compare_text.ts";
import { concatBytes } from "../../base/concat_bytes.ts";
import { withCause } from "../../base/errors.ts";
import { callNode } from "../../model/calls/call_node.ts";
import { KERNEL_CALLS } from "../../model/calls/kernel_calls.ts";
import { MAX_SAVED_BYTES } from "../../model/containers/saved_log.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { Backend } from "../backend.ts";
import { nodeLink } from "../node_answer.ts";
import { readFrames, STDOUT } from "./frames.ts";
import { lineOf, type LineSource, type LogLine } from "./lines.ts";
import type { FoundLog, Gathering } from "./task_log.ts";
import { readTerminalLines } from "./terminal_lines.ts";

const READ_MS = 10_000;
/** One request reads the newest of the saved logs, and holds their lines in memory. */
const MAX_LOGS = 40;
/** This many logs are read at once. */
const BATCH = 4;

/** The saved logs of the service or the stack with this name, on the nodes that answer. */
export async function findSaved(
  backend: Backend,
  name: string,
  signal: AbortSignal,
): Promise<FoundLog[]> {
  const { value: nodes } = await backend.read((view) =>
    [...view.all("node")].filter((node) => node.Status.State === "ready")
  );
  const answers = await Promise.allSettled(nodes.map(async ({ ID: NodeID }) => {
    const logs = await callNode(nodeLink(backend), NodeID, KERNEL_CALLS["saved-logs"], { name }, {
      signal,
    });
    return logs
      .map((log) => ({ ...log, NodeID }));
  }));
  return answers.flatMap((answer) => answer.status === "fulfilled" ? answer.value : []);
}

/** The lines of all these logs by time. The query's `tail` counts for all of them together. */
export async function* savedLines(
  { backend, query, failures, signal }: Gathering,
  logs: readonly FoundLog[],
): LineSource {
  const { tail = Infinity } = query;
  const [since, until] = [timeOf(query.since), timeOf(query.until)];
  const isWanted = ({ stream, time }: LogLine) =>
    (stream === STDOUT ? query.stdout : query.stderr) && time >= since && (!until || time <= until);
  const newest = logs.filter(({ SavedMs }) => SavedMs >= Number(query.since) * 1000)
    .sort((a, b) => b.SavedMs - a.SavedMs).slice(0, MAX_LOGS);
  let lines: LogLine[] = [];
  // The order of removal is not that of the lines, so a short tail needs all logs too.
  for (let at = 0; at < newest.length; at += BATCH) {
    await Promise.all(
      newest.slice(at, at + BATCH).map(async (log) => {
        if (failures.has(log.NodeID)) return;
        try {
          const own = await linesIn(backend, log, signal);
          lines = lines.concat(own.filter(isWanted));
        } catch (error) {
          failures.set(log.NodeID, withCause(`a saved log of ${log.Service}`, error));
        }
      }),
    );
  }
  yield lines.sort((a, b) => compareText(a.time, b.time)).slice(Math.max(0, lines.length - tail));
}

async function linesIn(backend: Backend, log: FoundLog, signal: AbortSignal): Promise<LogLine[]> {
  const { Task: ID, NodeID, ServiceID } = log;
  const body = await callNode(nodeLink(backend), NodeID, KERNEL_CALLS["saved-log"], { task: ID }, {
    signal: AbortSignal.any([signal, AbortSignal.timeout(READ_MS)]),
  });
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body) {
    if ((bytes += chunk.length) > MAX_SAVED_BYTES) break;
    chunks.push(chunk);
  }
  const task = { ID, NodeID, ServiceID } as Task;
  const whole = ReadableStream.from([concatBytes(chunks)]);
  const messages = await Array.fromAsync(log.Tty ? readTerminalLines(whole) : readFrames(whole));
  return messages.flat().map((message) => lineOf(task, message));
}

/** Converts seconds since 1970 to the format of a line's time. Empty for no limit. */
function timeOf(seconds: string): string {
  const [whole = "", fraction = ""] = seconds.split(".");
  if (Number(seconds) === 0) return "";
  // Later dates have more than four digits in their year, and would sort first.
  const date = new Date(Math.min(Number(whole) * 1000, Date.UTC(9999, 0)));
  return `${date.toISOString().slice(0, 19)}.${fraction.padEnd(9, "0")}Z`;
}
