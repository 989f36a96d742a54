import { messageOf } from "../../base/errors.ts";
import type { Backend } from "../backend.ts";
import { followed } from "./follow.ts";
import { SYSTEM } from "./frames.ts";
import { inPieces, type LineSource, type LogLine, merged } from "./lines.ts";
import { savedLines } from "./saved.ts";
import {
  type Gathering,
  linesOf,
  type LogQuery,
  type LogSelection,
  MAX_TASKS,
  withContainers,
} from "./task_log.ts";
import { frame } from "../../base/log_frames.ts";

/** How many lines of a `tail` are counted before any is sent. */
const MAX_HELD_LINES = 5_000;

/**
 * Streams the logs of the selected tasks, either in Docker's frames or as plain text. Existing
 * lines come first, sorted by time. With `follow`, new lines are then streamed until no more can
 * arrive, including lines from tasks that start later. A log that cannot be read does not delay the
 * other logs. A message at the end of the stream lists the errors that occurred.
 */
export async function* gatherLogs(
  backend: Backend,
  selection: LogSelection,
  query: LogQuery,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const gathering: Gathering = {
    ...{ backend, selection, query, signal },
    seen: new Map(),
    failures: new Map(),
  };
  const reasons = new Set<string>();
  try {
    yield* history(gathering);
    if (query.follow) yield* followed(gathering);
  } catch (error) {
    reasons.add(messageOf(error));
  }
  for (const reason of gathering.failures.values()) reasons.add(reason);
  if (reasons.size > 0 && !signal.aborted) {
    const sentence = new TextEncoder().encode(
      `Error grabbing logs: warning: incomplete log stream. some logs could not be retrieved for the following reasons: ${
        [...reasons].sort().join("; ")
      }\n`,
    );
    // In a log without frames, Docker sends this message as plain text.
    yield query.framed ? frame(SYSTEM, sentence) : sentence;
  }
}

const leftOut = (tasks: number): string =>
  `${tasks - MAX_TASKS} of ${tasks} tasks were left out, because one request reads at most ` +
  `${MAX_TASKS} logs: ask for them by task id`;

async function* history(gathering: Gathering): AsyncGenerator<Uint8Array> {
  const { query, seen, failures, signal } = gathering;
  const selected = await withContainers(gathering);
  const tasks = selected.slice(0, MAX_TASKS);
  // Report the tasks beyond `MAX_TASKS` as left out, except with `follow`, which reads them later
  // as other logs end.
  for (const { ID } of query.follow ? [] : selected.slice(MAX_TASKS)) {
    failures.set(ID, leftOut(selected.length));
  }
  for (const { ID } of tasks) seen.set(ID, "");
  // With a `tail` of 0, each task's last line is read but not shown, because `follow` needs this
  // line as its starting point.
  const tail = query.tail === undefined ? undefined : Math.max(1, query.tail);
  const present = noting(
    merged(
      tasks.map((task) => linesOf(gathering, task, { ...query, tail, follow: false }, signal)),
    ),
    seen,
  );
  const all = withSaved(gathering, present, new Set(selected.map(({ ID }) => ID)));
  for await (const lines of all) if (query.tail !== 0) yield* inPieces(lines, query);
}

/** Adds the lines of removed containers. With `tail`, they only fill what the others leave. */
async function* withSaved(
  gathering: Gathering,
  present: LineSource,
  tasks: ReadonlySet<string>,
): LineSource {
  const { selection, query, signal } = gathering;
  if (!selection.saved) return yield* present;
  const held: (readonly LogLine[])[] = [];
  let { tail } = query;
  try {
    while (tail !== undefined && tail > 0 && query.tail! - tail < MAX_HELD_LINES) {
      const { done, value } = await present.next();
      if (done) break;
      held.push(value);
      tail -= value.length;
    }
    const again = async function* (): LineSource {
      yield* held;
      yield* present;
    };
    if (tail !== undefined && tail <= 0) return yield* again();
    const saved = async function* (): LineSource {
      // A task can be removed after its own log has been read.
      const logs = (await selection.saved!(signal)).filter(({ Task }) => !tasks.has(Task));
      yield* savedLines({ ...gathering, query: { ...query, tail } }, logs);
    };
    yield* merged([saved(), again()]);
  } finally {
    void present.return(undefined).catch(() => {});
  }
}

/** Remembers the time of each task's last line, including lines that are not shown. */
async function* noting(source: LineSource, seen: Map<string, string>): LineSource {
  for await (const lines of source) {
    for (const line of lines) seen.set(line.task.ID, line.time);
    yield lines;
  }
}
