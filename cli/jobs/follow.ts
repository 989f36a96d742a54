/**
 * Follows jobs, with the one rule for Ctrl-C: it ends the wait, and says what goes on and how to
 * cancel that. A job that would replace data after the person has left is cancelled first.
 */
import { abortable } from "@/src/base/abortable.ts";
import { kindOf, withCause } from "@/src/base/errors.ts";
import { type JobSource, untilEnded } from "@/src/client/until_ended.ts";
import { cancelCommand, type JobName, jobTitle } from "@/src/model/job.ts";
import { InterruptedError } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { printableLine } from "@/src/base/printable.ts";
import type { ListedJob } from "@/src/features/jobs/listed_job.model.ts";

const STALL_CHECK_MS = 10_000;

export interface Followed<Result> extends JobSource<Result> {
  /** The cluster's jobs that the wait depends on now. */
  jobs(): readonly JobName[];
}

export const goesOn = (job: JobName): string =>
  `The ${jobTitle(job)} continues in the background${
    job.Kind === "removal" ? "." : `. To cancel it: ${cancelCommand(job)}`
  }`;

/** For a caller that handles Ctrl-C itself. @throws the signal's reason */
export function awaitJob<Result>(
  context: VerbContext,
  { title, poll, jobs }: Followed<Result>,
  signal: AbortSignal,
): Promise<Result> {
  const warnOfStalls = stallWarner(context);
  const both = () => warnOfStalls(jobs(), signal).then(() => poll(signal));
  return untilEnded({ title, poll: both }, context.env, signal);
}

/** Waits for work that Ctrl-C does not end. @throws InterruptedError after it has said `farewell` */
export async function leavable<Result>(
  { env, warn }: VerbContext,
  farewell: () => readonly string[],
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const left = new AbortController();
  const stopListening = env.onInterrupt(() => left.abort(new InterruptedError()));
  try {
    return await abortable(work(left.signal), left.signal);
  } catch (error) {
    if (left.signal.aborted) farewell().forEach((line) => warn(line));
    throw left.signal.reason ?? error;
  } finally {
    stopListening();
  }
}

/** @throws InterruptedError */
export function followJob<Result>(context: VerbContext, job: Followed<Result>): Promise<Result> {
  const farewell = () =>
    job.jobs().length > 0
      ? job.jobs().map(goesOn)
      : [`The ${job.title} continues in the background.`];
  return leavable(context, farewell, (signal) => awaitJob(context, job, signal));
}

export interface Restores {
  /** Aborts when the person has left. */
  readonly signal: AbortSignal;
  /** After Ctrl-C, no further restore may start. */
  readonly isGivenUp: () => boolean;
  /** Takes a restore that has just started, and returns the wait for it. */
  add<Result>(job: Followed<Result>, cancelPath: string): () => Promise<Result>;
}

/**
 * Runs `work`, which starts and awaits jobs that replace data. Ctrl-C cancels them, also one whose
 * start is still unanswered, and the wait continues for their true result. A second Ctrl-C ends it.
 * @throws InterruptedError
 */
export async function followRestores<Result>(
  context: VerbContext,
  work: (restores: Restores) => Promise<Result>,
): Promise<Result> {
  const { client, env, warn } = context;
  const left = new AbortController();
  const { signal } = left;
  const open = new Map<Followed<unknown>, string>();
  const refused = new Set<Followed<unknown>>();
  let isGivenUp = false;
  const cancel = (path: string, job: Followed<unknown>) =>
    void client.post(path, { signal }).catch((error: unknown) => {
      if (kindOf(error) === "not-found" || signal.aborted || !open.has(job)) return;
      if (kindOf(error) === "conflict") refused.add(job);
      warn(withCause("Not cancelled", error));
    });
  const stopListening = env.onInterrupt(() => {
    if (isGivenUp) return left.abort(new InterruptedError());
    isGivenUp = true;
    warn("Cancelling, unless the data is being replaced already. Ctrl-C again ends the wait.");
    open.forEach(cancel);
  });
  const add: Restores["add"] = (job, path) => {
    open.set(job, path);
    if (isGivenUp) cancel(path, job);
    return () => awaitJob(context, job, signal).finally(() => signal.aborted || open.delete(job));
  };
  try {
    return await abortable(work({ signal, add, isGivenUp: () => isGivenUp }), signal);
  } catch (error) {
    if (!signal.aborted) throw error;
    if (open.size === 0) {
      warn(
        "The restore may have started. To cancel it: fleet stack cancel STACK, or fleet volume backup --cancel VOLUME",
      );
    }
    for (const job of open.keys()) {
      warn(
        refused.has(job)
          ? `The ${job.title} continues in the background, and replaces the data.`
          : `The ${job.title} may continue. To cancel it: ${cancelCommand(job.jobs()[0]!)}`,
      );
    }
    throw signal.reason;
  } finally {
    stopListening();
  }
}

/** Prints a line unless it is the last one again. */
export function onChange(print: (line: string) => void): (line: string) => void {
  let last = "";
  return (line) => void (line !== last && print(last = line));
}

const isSame = (own: JobName, { Stack, Names = [] }: JobName): boolean =>
  own.Stack === undefined ? Names.includes(own.Names?.[0] ?? "") : own.Stack === Stack;

/** Returns a check that says when a job stalls or advances again, or the job that it waits for. */
function stallWarner(
  { client, env, warn }: VerbContext,
): (jobs: readonly JobName[], signal: AbortSignal) => Promise<void> {
  let askedMs = env.now();
  const told = new Set<string>();
  return async (jobs, signal) => {
    if (env.now() - askedMs < STALL_CHECK_MS) return;
    askedMs = env.now();
    // A failure of this side question must not end the wait for the job.
    const all = await client.get<ListedJob[]>("/fleet/jobs", { signal }).catch(() => []);
    const own = all.filter((one) => jobs.some((job) => isSame(job, one)));
    const matters = (one: ListedJob) =>
      own.some((job) => job === one || (job.Waits && job.Kind === one.Kind));
    for (const { ID, Stall, ...job } of all.filter(matters)) {
      if (!Stall && told.delete(ID)) warn(printableLine(`The ${jobTitle(job)} advances again`));
      if (!Stall || told.has(ID)) continue;
      told.add(ID);
      warn(printableLine(`warning: ${Stall.Sentence}: ${Stall.WayOut}`));
    }
  };
}
