/** The jobs with their stacks, and the problem of a job without progress. */
import { humanDuration } from "@/src/base/duration.ts";
import { rulesOf, type RunningJob, runningJobs } from "@/src/core/control/jobs.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { STACK_LABEL } from "@/src/core/data/location/task_data.ts";
import { cancelCommand, type JobName, jobTitle, STALL_MS } from "@/src/model/job.ts";
import { timeMs } from "@/src/model/meta.ts";
import { action, type Problem } from "@/src/model/problem.ts";
import { servicesMounting } from "@/src/model/relations.ts";
import { commonMounts, dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import { type ListedJob, needsAdministrator } from "./listed_job.model.ts";
import type { Sight } from "@/src/model/access/sight.ts";
import type { StoredJob } from "@/src/model/stored_job.ts";

/** Data belongs to the stacks that write to it, or else to those that read it or used it last. */
function ownersOf(view: View, name: string): string[] {
  const all = servicesMounting(view, name);
  const writers = all.filter(({ Spec }) =>
    commonMounts(Spec.TaskTemplate).some((mount) => mount.name === name && mount.writes)
  );
  const stacks = (writers.length > 0 ? writers : all).flatMap(({ Spec }) =>
    Spec.Labels?.[STACK_LABEL] ?? []
  );
  const users = view.get("volume", name)?.Places.flatMap(({ Users = [] }) => Users) ?? [];
  return writers.length > 0 ? stacks : [...stacks, ...users.flatMap(({ Stack }) => Stack ?? [])];
}

export const stacksOf = (view: View, { Stack, Names = [] }: JobName): string[] =>
  Stack ? [Stack] : [...new Set(Names.flatMap((name) => ownersOf(view, name)))].sort();

function stallOf(view: View, job: RunningJob, nowMs: number): Problem | undefined {
  const stored = view.get("job", job.ID)?.Stall;
  const silence = stored ?? job.silence?.();
  const forMs = nowMs - timeMs(silence?.Since);
  // A job that keeps failing has a problem with its reason.
  if (!silence || job.Problem !== undefined || (!stored && forMs < STALL_MS)) return undefined;
  const Nodes = silence.NodeIDs.map((id) => nameOfNode(view, id));
  const [nodes, [Stack], mayCancel] = [
    Nodes.join(", "),
    stacksOf(view, job),
    "Effect" in job.Cancel,
  ];
  const role = needsAdministrator(job) ? "administrator" : "deployer";
  const source = ["backup", "restore", "check"].includes(job.Kind)
    ? "the backup repository"
    : "the network";
  return {
    ...{ Kind: "job-stalled", Severity: mayCancel ? "warning" : "error", Nodes },
    Title: "A job makes no progress",
    Subject: job.Stack ? `stack ${job.Stack}` : dataTitle(job.Names![0]!),
    Sentence: `the ${jobTitle(job)} has made no progress on ${nodes} for ${
      humanDuration(Math.max(forMs, STALL_MS))
    }, in the step "${job.Step}"`,
    WayOut: `check the disks, network shares and engine of ${nodes}, and ${source}; ${
      mayCancel
        ? `or run ${cancelCommand(job)}`
        : "this step cannot be cancelled, and continues when they answer"
    }`,
    Page: Stack ? `#/stack/${Stack}` : "#/volumes",
    Actions: Stack && mayCancel
      ? [{ ...action("Cancel…", `#/stack/${Stack}/cancel`, role), Stack }]
      : [],
  };
}

export const stalledJobs = (view: View, nowMs: number): Problem[] =>
  runningJobs(view).flatMap((job) => stallOf(view, job, nowMs) ?? []);

export const listJobs = (view: View, nowMs: number): ListedJob[] =>
  runningJobs(view).map((job) => {
    const { end: _, includes: __, silence: ___, ...shown } = job;
    const { Sentence, WayOut = "" } = stallOf(view, job, nowMs) ?? {};
    return {
      ...shown,
      Stacks: stacksOf(view, job),
      ...(Sentence && { Stall: { Sentence, WayOut } }),
    };
  });

/** What a limited account sees of a job's row. */
export function showJob(job: StoredJob, sight: Sight): StoredJob | undefined {
  const { show } = rulesOf(sight.whole, job);
  if (show) return show(job, sight);
  return sight.owns(job.Stack) ? job : undefined;
}
