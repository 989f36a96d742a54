import { refusal } from "@/src/core/access/changes.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { read } from "@/src/api/routes/read.ts";
import { type Route, route } from "@/src/api/routes/route.ts";
import { FleetError, kindOf, withCause } from "@/src/base/errors.ts";
import { type RunningJob, runningJobs } from "@/src/core/control/jobs.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import { jobTitle } from "@/src/model/job.ts";
import { list, obj, opt, str } from "@/src/model/json.ts";
import { listJobs, stacksOf } from "./listing.core.ts";
import { type CancelOutcome, needsAdministrator } from "./listed_job.model.ts";

async function cancel(
  { own, person }: RouteParts,
  job: RunningJob,
  signal: AbortSignal,
): Promise<CancelOutcome> {
  const [{ ID }, title] = [job, jobTitle(job)];
  const refused = (error: unknown): CancelOutcome => ({
    ID,
    Outcome: "refused",
    Sentence: withCause(`The ${title} continues`, error),
  });
  if (person && person.role !== "administrator" && needsAdministrator(job)) {
    return refused(refusal(person, "cancel it: ask an administrator"));
  }
  try {
    const name = job.Stack ?? job.Names![0]!;
    const { effect } = await own.call("job.cancel", { name, job: ID }, signal);
    return { ID, Outcome: "cancelled", Sentence: `Cancelled the ${title}: ${effect}` };
  } catch (error) {
    // After any other error, nobody knows whether the job has ended.
    if (kindOf(error) !== "conflict" && kindOf(error) !== "not-found") throw error;
    const { value: left } = await own.read(runningJobs, signal);
    if (left.some((one) => one.ID === ID)) return refused(error);
    return { ID, Outcome: "ended", Sentence: `The ${title} had ended already: see fleet history` };
  }
}

export const jobRoutes: readonly Route[] = [
  route(
    "GET /fleet/jobs",
    "List the deployments, updates, moves, backups, restores and checks under way",
    {
      right: "see",
      sight: "view",
      dashboard: "read-only",
      serve: (c, { backend }) => read(c, backend, (view, nowMs) => listJobs(view, nowMs)),
    },
  ),
  // The guard has checked the person's rights to the stack.
  route("POST /fleet/stacks/:stack/jobs/cancel", "Cancel the jobs of a stack and of its volumes", {
    right: "deploy",
    sight: "stack",
    dashboard: "operator",
    body: [obj({ IDs: opt(list(str)) }), "jobs"],
    async serve(c, parts) {
      const [stack, { signal }, { IDs }] = [c.req.param("stack") ?? "", c.req.raw, parts.body];
      checkStackName(stack);
      const { value: jobs, stale } = await parts.own.read(
        (view) => runningJobs(view).filter((job) => stacksOf(view, job).includes(stack)),
        signal,
      );
      if (stale) throw new FleetError("unavailable", "no majority of managers answers: try again");
      const outcomes: CancelOutcome[] = [];
      for (const job of jobs.filter(({ ID }) => IDs?.includes(ID) ?? true)) {
        outcomes.push(await cancel(parts, job, signal));
      }
      return c.json(outcomes);
    },
  }),
];
