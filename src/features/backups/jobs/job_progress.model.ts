/** The words with which lists of jobs show the current step of a backup, restore or check. */
import type { JobProgress } from "@/src/model/job.ts";
import type { DataJob } from "../records/model/data_job.ts";

type JobState = Pick<DataJob, "Kind" | "Phase" | "Replacing" | "Problem">;

export function jobProgress(job: JobState): JobProgress {
  const { Kind, Phase, Problem } = job;
  if (Phase === "wait") return { Step: `waits for other ${Kind}s`, Waits: true };
  return { Step: stepText(job), ...(Problem !== undefined && { Problem }) };
}

function stepText({ Kind, Phase, Replacing }: JobState): string {
  if (Kind === "check") return "reading";
  if (Kind === "clone") return "copying the data";
  if (Kind === "proof") return Phase === "start" ? "trying the clone" : "fetching the backup";
  if (Kind === "backup") {
    return Phase === "stop" ? "backing up, some tasks are stopped" : "backing up";
  }
  if (Phase === "run") return "fetching the data";
  if (Phase === "start") return "creating its services";
  if (Replacing) return "its services are stopped, replacing the data";
  return "stopping its services, fetching the rest";
}
