/** The control methods of all jobs: the one way to cancel, and the record of stalls. */
import { FleetError } from "@/src/base/errors.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import { type RunningJob, runningJobs } from "@/src/core/control/jobs.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { busyWith, type Job } from "@/src/model/job.ts";
import type { View } from "@/src/model/view.ts";
import type { Stall } from "./stall.model.ts";

/** `name` is the job's stack or volume, for the audit log. */
interface ById {
  readonly name: string;
  readonly job: string;
}

/** If the stack or volume has jobs of several `kinds`, the kind that is listed first wins. */
interface ByName {
  readonly name: string;
  readonly of: "stack" | "volume";
  readonly kinds: readonly Job["Kind"][];
}

interface Methods {
  /** Cancels one job of any kind. Refuses with `conflict` if the job must finish. */
  "job.cancel": { args: ById | ByName; result: { effect: string } };
  /** Replaces the list of jobs without progress. */
  "job.stalls": {
    args: { stalls: readonly Pick<Stall, "ID" | "NodeIDs" | "Since">[] };
    result: null;
  };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "job.cancel"(context, args) {
    const job = "job" in args ? jobById(context.tx, args) : jobByName(context.tx, args);
    if ("Refusal" in job.Cancel) throw new FleetError("conflict", job.Cancel.Refusal);
    job.end(context);
    return { effect: job.Cancel.Effect };
  },
  "job.stalls"({ tx }, { stalls }) {
    for (const { ID } of [...tx.all("stall")]) {
      if (!stalls.some((stall) => stall.ID === ID)) tx.remove("stall", ID);
    }
    for (const stall of stalls) {
      const old = tx.get("stall", stall.ID);
      if (old) tx.update("stall", { ...old, ...stall });
      else tx.create("stall", stall);
    }
    return null;
  },
};

function jobById(view: View, { name, job: id }: ById): RunningJob {
  const job = runningJobs(view).find(({ ID }) => ID === id);
  if (!job) throw new FleetError("not-found", `the job of ${name} has ended already`);
  return job;
}

function jobByName(view: View, { name, of, kinds }: ByName): RunningJob {
  const named = runningJobs(view)
    .filter(({ Stack, Names }) => of === "stack" ? Stack === name : Names?.includes(name));
  const [job] = kinds.flatMap((kind) => named.filter(({ Kind }) => Kind === kind));
  if (job) return job;
  // The list of volumes shows a safe update as the backup or the restore of its checkpoint.
  const update = named.find(({ Kind }) => Kind === "update" || Kind === "rollback");
  if (update && of === "volume") throw busyWith(update);
  const wanted = new Intl.ListFormat("en-GB", { type: "disjunction" }).format(kinds);
  const subject = of === "stack" ? name : dataTitle(name);
  throw new FleetError("not-found", `no ${wanted} of ${subject} is running`);
}
