import { sleep, untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { runningJobs } from "@/src/core/control/jobs.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";

const POLL_MS = 10_000;

/** Stores what the watch has found, so that every manager lists it. Progress itself costs no write. */
export async function recordStalls(
  { store, clock, logger, perform, jobWatch }: Pick<
    Leader,
    "store" | "clock" | "logger" | "perform" | "jobWatch"
  >,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await sleep(clock, untilBeat(clock, POLL_MS), signal);
    const found = jobWatch.stalls();
    const marked = [...store.all("job")].filter(({ Stall }) => Stall);
    if (found.length + marked.length === 0) continue;
    const jobs = runningJobs(store);
    // The last calls of a cancelled job keep its turn, so the jobs that wait for it get the problem.
    const left = found.filter(({ job }) => !jobs.some(({ ID }) => ID === job.ID));
    const stalls = jobs.flatMap(({ ID, Kind, Waits }) => {
      const stall = Waits
        ? left.find(({ job }) => job.Kind === Kind)
        : found.find(({ job }) => job.ID === ID);
      return stall ? [{ ID, Stall: stall.silence }] : [];
    });
    const isStored = stalls.length === marked.length &&
      stalls.every(({ ID, Stall }) =>
        store.get("job", ID)?.Stall?.NodeIDs.join() === Stall.NodeIDs.join()
      );
    if (isStored) continue;
    await perform("job.stalls", { stalls }).catch((error: unknown) =>
      logger.log("debug", "the stalled jobs were not stored", { error: messageOf(error) })
    );
  }
}
