/** A request to a reader is one line of JSON on its standard input, and so is its answer. */
import { type ErrorKind, FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { readLines } from "../../base/lines.ts";

/** Limits of an answer. They bound the agent's own work with a stack. */
export const MAX_ANSWER_CHARS = 32 * 1024 * 1024;
const MAX_ANSWER_VALUES = 250_000;
const MAX_ERROR_CHARS = 2_000;

export type Jobs = Readonly<Record<string, (...args: never[]) => unknown>>;
export type Answer =
  | { readonly value: unknown }
  | { readonly kind: ErrorKind; readonly message: string };

export const tooLarge = (): FleetError =>
  new FleetError("invalid", "the stack's files expand to too much data: split the stack");

export const messagesOf = (stream: AsyncIterable<Uint8Array>): AsyncGenerator<string> =>
  readLines(stream, { maxChars: MAX_ANSWER_CHARS, tooLong: tooLarge });

/** The reader's main loop. It ends when the agent closes the pipe. `more` loads other jobs. */
export async function serveJobs(jobs: Jobs, more?: () => Promise<Jobs>): Promise<void> {
  // The agent's unit protects its processes when memory runs out. This one must go first.
  await Deno.writeTextFile("/proc/self/oom_score_adj", "1000").catch(() => {});
  const output = Deno.stdout.writable.getWriter();
  for await (const line of messagesOf(Deno.stdin.readable)) {
    await output.write(new TextEncoder().encode(`${await answerTo(line, jobs, more)}\n`));
  }
}

async function answerTo(line: string, jobs: Jobs, more?: () => Promise<Jobs>): Promise<string> {
  try {
    const { job, args } = JSON.parse(line) as { job: string; args: never[] };
    const run = jobs[job] ?? (await more?.())?.[job];
    let [values, chars] = [0, 0];
    return JSON.stringify({ value: await run!(...args) }, (key, value) => {
      chars += key.length + (typeof value === "string" ? value.length : 0);
      if (++values > MAX_ANSWER_VALUES || chars > MAX_ANSWER_CHARS) throw tooLarge();
      return typeof value === "bigint" ? String(value) : value;
    });
  } catch (caught) {
    // V8 throws this error for a string, a list or a call stack that is too long.
    const error = caught instanceof RangeError ? tooLarge() : caught;
    const message = messageOf(error).slice(0, MAX_ERROR_CHARS);
    return JSON.stringify({ kind: kindOf(error), message } satisfies Answer);
  }
}
