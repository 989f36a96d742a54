/** The words with which lists of jobs show the current step of a backup, restore or check. */
import type { JobProgress } from "@/src/model/job.ts";
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import type { StackJob } from "../records/model/stack_backup.ts";

type State = "Kind" | "Phase" | "Problem";

const ACTIVITIES = { backup: "backing up", restore: "restoring", check: "reading" } as const;
const STACK_STEPS = {
  backup: { run: "backing up", stop: "backing up, some tasks are stopped", start: "backing up" },
  restore: {
    run: "fetching the data",
    stop: "its services are stopped, replacing the data",
    start: "creating its services",
  },
} as const;

const waiting = (kind: string): JobProgress => ({ Step: `waits for other ${kind}s`, Waits: true });

export function volumeProgress({ Kind, Phase, Problem }: Pick<VolumeJob, State>): JobProgress {
  if (Phase === "wait") return waiting(Kind);
  const Step = `${ACTIVITIES[Kind]}${Phase === "stop" ? ", its tasks are stopped" : ""}`;
  return { Step, ...(Problem !== undefined && { Problem }) };
}

export function stackProgress(
  { Kind, Phase, Problem, Replacing }: Pick<StackJob, State | "Replacing">,
): JobProgress {
  if (Phase === "wait") return waiting(Kind);
  const isStopping = Kind === "restore" && Phase === "stop" && !Replacing;
  const Step = isStopping ? "stopping its services, fetching the rest" : STACK_STEPS[Kind][Phase];
  return { Step, ...(Problem !== undefined && { Problem }) };
}
