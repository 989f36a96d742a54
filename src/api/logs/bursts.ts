/**
 * An engine that follows a log skips whole files of it, without a word, if the log rotates twice
 * before the reader catches up. A request without `follow` opens all files first, and skips none.
 */
import { after, engineTime, type LineSource } from "./lines.ts";
import type { LogQuery } from "./task_log.ts";

/**
 * So many lines within this time of waiting are a burst. An engine reads 4,096 lines ahead, so a
 * slow reader gets such a burst before any gap.
 */
const [BURST_LINES, BURST_MS] = [2_000, 1_000];
/**
 * After a burst, following resumes within this many lines of the end. Without a tail, the engine
 * reads all files first, and Engine 20.10 stays on the old file if the log rotates meanwhile.
 */
const RESUMED_LINES = 1_000;

type Query = Pick<LogQuery, "follow" | "since"> & { readonly tail?: number };
type Read = (query: Query, signal: AbortSignal) => LineSource;

/** Follows a log until it ends, and reads each burst with a request of its own. */
export async function* followedWithoutGaps(
  read: Read,
  since: string,
  signal: AbortSignal,
  now: () => number = () => performance.now(),
): LineSource {
  let last = "";
  const rest = () => last === "" ? since : after(last);
  const note = (lines: readonly { readonly time: string }[]) => {
    last = lines.findLast(({ time }) => time !== "")?.time ?? last;
  };
  while (!signal.aborted) {
    const ended = new AbortController();
    const resumedAt = last;
    const from = last === "" ? { since } : { since: engineTime(last), tail: RESUMED_LINES };
    const source = read({ follow: true, ...from }, AbortSignal.any([signal, ended.signal]));
    let isJoined = resumedAt === "";
    let [count, waitedMs, askedMs, isBurst] = [0, 0, now(), false];
    try {
      for await (const all of source) {
        // Only a tail that begins with a known line has no gap before it.
        isJoined ||= all[0]?.time === resumedAt;
        const lines = all.filter(({ time }) => time === "" || time > resumedAt);
        waitedMs += now() - askedMs;
        if (waitedMs > BURST_MS) [count, waitedMs] = [0, 0];
        // The next request cannot begin between two lines with the same time.
        isBurst = (!isJoined || count >= BURST_LINES) && (lines[0]?.time ?? "") > last;
        if (isBurst) break;
        count += lines.length;
        note(lines);
        if (lines.length > 0) yield lines;
        askedMs = now();
      }
    } finally {
      ended.abort();
    }
    if (!isBurst) return;
    for await (const lines of read({ follow: false, since: rest() }, signal)) {
      note(lines);
      yield lines;
    }
  }
}
