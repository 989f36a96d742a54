import { pause } from "../../base/abortable.ts";
import { messageOf } from "../../base/errors.ts";
import { textOf } from "../../base/http/answer.ts";
import { isAttached } from "../../model/services/one_off.ts";
import type { SavedLog } from "../../model/containers/saved_log.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { answerOfNode } from "../node_answer.ts";
import { readFrames } from "./frames.ts";
import { type LineFormat, lineOf, type LineSource } from "./lines.ts";
import { readTerminalLines } from "./terminal_lines.ts";

export interface LogQuery extends LineFormat {
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly follow: boolean;
  /** How many of the newest lines of each task to return; undefined for all lines. */
  readonly tail: number | undefined;
  /** `since` and `until` are seconds since 1970, with up to nine decimals; empty for no limit. */
  readonly since: string;
  readonly until: string;
}

export type FoundLog = SavedLog & { readonly NodeID: string };

export interface LogSelection {
  /** The selected tasks that exist now. */
  tasks(view: View): readonly Task[];
  /**
   * True if more log lines may still arrive, either because a new task may start or because a task
   * that has not ended may resume its log.
   */
  goesOn(view: View): boolean;
  /** The saved logs that belong to the selection. */
  saved?(signal: AbortSignal): Promise<readonly FoundLog[]>;
}

/** Maximum number of task logs that one request reads concurrently. */
export const MAX_TASKS = 1_024;
/** Maximum number of bytes to read from the engine's error response to a log request. */
const MAX_REFUSAL_BYTES = 64 * 1024;

/**
 * An engine writes each line on its own, and each read costs as much as dozens of lines. So in a
 * long log, a read with few lines is followed by a pause in which more arrive.
 */
const LONG_LOG_LINES = 1_000;
const FEW_LINES = 64;

/** The state of one request while its tasks' logs are read. */
export interface Gathering {
  readonly backend: Backend;
  readonly selection: LogSelection;
  readonly query: LogQuery;
  readonly signal: AbortSignal;
  /**
   * The timestamp of the last log line read so far, by task id. An empty string means that the task
   * has had no lines.
   */
  readonly seen: Map<string, string>;
  /** Why a task's log could not be read, by task; for saved logs, by node. */
  readonly failures: Map<string, string>;
}

/** The tasks that have had a container, and so have a log. Attached one-off containers have none. */
export async function withContainers({ backend, selection }: Gathering): Promise<Task[]> {
  const { value } = await backend.read((view) => selection.tasks(view));
  return value.filter((task) =>
    task.NodeID && task.Status.ContainerStatus?.ContainerID && !isAttached(task.Spec.ContainerSpec)
  );
}

/**
 * The log lines of one task. If the log cannot be read, the generator ends and records the reason
 * in `failures`.
 */
export async function* linesOf(
  { backend, failures }: Gathering,
  task: Task,
  query: LogQuery,
  signal: AbortSignal,
): LineSource {
  // Use the task's TTY setting, not the service's: the service may have changed since.
  const terminal = task.Spec.ContainerSpec?.TTY ?? false;
  // Do not request `details` for a TTY log. The engine splits long lines into chunks of a fixed
  // length, and the parser relies on that length. Added details would make the chunks longer.
  const hasDetails = query.details && !terminal;
  const params = new URLSearchParams({
    stdout: query.stdout ? "1" : "0",
    stderr: query.stderr ? "1" : "0",
    timestamps: "1",
    ...(hasDetails ? { details: "1" } : {}),
    follow: query.follow ? "1" : "0",
    tail: query.tail === undefined ? "all" : String(query.tail),
    ...(query.since ? { since: query.since } : {}),
    ...(query.until ? { until: query.until } : {}),
  });
  try {
    const request = { taskId: task.ID, path: `logs?${params}` };
    const answer = await answerOfNode(backend, request, signal);
    if (answer.status !== 200) {
      await textOf(answer, MAX_REFUSAL_BYTES);
      // The container was removed, and its log with it.
      if (answer.status === 404) return;
      throw new Error(`the engine answered with status ${answer.status}`);
    }
    const messages = terminal ? readTerminalLines(answer.body) : readFrames(answer.body);
    let count = 0;
    for await (const some of messages) {
      yield some.map((each) => lineOf(task, each, hasDetails));
      count += some.length;
      if (!query.follow && count > LONG_LOG_LINES && some.length < FEW_LINES) {
        await pause(1, signal);
      }
    }
  } catch (error) {
    if (!signal.aborted) failures.set(task.ID, messageOf(error));
  }
}
