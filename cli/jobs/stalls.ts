import { printableLine } from "@/src/base/printable.ts";
import type { ListedJob } from "@/src/features/jobs/listed_job.model.ts";
import { type JobName, jobTitle } from "@/src/model/job.ts";
import type { VerbContext } from "../verb.ts";

const ASK_EVERY_MS = 10_000;

const isSame = (own: JobName, { Stack, Names = [] }: JobName): boolean =>
  own.Stack === undefined ? Names.includes(own.Names?.[0] ?? "") : own.Stack === Stack;

/** Returns a check that says when a job stalls or advances again, or the job that it waits for. */
export function stallWarner(
  { client, env, warn }: VerbContext,
): (jobs: readonly JobName[], signal: AbortSignal) => Promise<void> {
  let askedMs = env.now();
  const told = new Set<string>();
  return async (jobs, signal) => {
    if (env.now() - askedMs < ASK_EVERY_MS) return;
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
