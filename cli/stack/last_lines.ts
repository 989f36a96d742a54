import type { ApiTask } from "@/src/client/api_types.ts";
import { readLogFrames } from "@/src/base/log_frames.ts";
import { segment } from "@/src/client/query.ts";
import type { VerbContext } from "../verb.ts";

/** Timeout for the log request, in case the task's node is unreachable. */
const TIMEOUT_MS = 5_000;

/** Fetches the last lines of a task's log, from both stdout and stderr. */
export async function lastLogLines(
  { client }: Pick<VerbContext, "client">,
  task: Pick<ApiTask, "ID" | "Spec">,
  count: number,
): Promise<string[]> {
  const response = await client.request("GET", `/tasks/${segment(task.ID)}/logs`, {
    query: { stdout: true, stderr: true, tail: count },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  if (task.Spec.ContainerSpec?.TTY) {
    // With a TTY, the log is plain text without Docker's stream framing, and lines end in CR LF.
    const text = (await response.text()).replace(/\r?\n$/, "");
    return text === "" ? [] : text.split(/\r?\n/).slice(-count);
  }
  const lines: string[] = [];
  const decoder = new TextDecoder();
  if (response.body) {
    for await (const frame of readLogFrames(response.body)) {
      lines.push(...decoder.decode(frame.payload).replace(/\n$/, "").split("\n"));
    }
  }
  return lines.slice(-count);
}
