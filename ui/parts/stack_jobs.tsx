/** What runs on a stack and its volumes, and the one dialog that cancels it. */
import {
  type CancelOutcome,
  type ListedJob,
  needsAdministrator,
} from "@/src/features/jobs/listed_job.model.ts";
import { jobTitle } from "@/src/model/job.ts";
import { isOperator, mayDeploy, send } from "../api.ts";
import { backTo } from "../hooks.ts";
import { isStuck, jobsOf, useJobs } from "../jobs.ts";
import { Dialog } from "./basics.tsx";
import { withCause } from "@/src/base/errors.ts";

/** The page shows these kinds of jobs in more detail. */
const DETAILED: readonly ListedJob["Kind"][] = ["deployment", "update", "rollback"];

function effectOfCancel({ Cancel, ...job }: ListedJob): string {
  if ("Refusal" in Cancel) return withCause("continues", Cancel.Refusal);
  return needsAdministrator(job) && !isOperator()
    ? "continues: only an administrator can cancel it"
    : `ends: ${Cancel.Effect}`;
}

/** `asked` names the dialog that is open. */
export function StackJobs({ name, asked }: { name: string; asked: string }) {
  const jobs = jobsOf(useJobs(), name);
  const cancel = async () => {
    const outcomes = await send<CancelOutcome[]>("POST", `/api/fleet/stacks/${name}/jobs/cancel`, {
      IDs: jobs.map(({ ID }) => ID),
    });
    if (outcomes.length > 0 && outcomes.every(({ Outcome }) => Outcome === "cancelled")) return;
    throw new Error(
      outcomes.map(({ Sentence }) => `${Sentence}.`).join(" ") || "Nothing was left to cancel.",
    );
  };
  return (
    <>
      {jobs.filter(({ Kind }) => !DETAILED.includes(Kind)).map((job) => (
        <p class={`banner job tone-${isStuck(job) ? "bad" : "busy"}`} key={job.ID} data-job>
          <strong>The {jobTitle(job)} is under way:</strong> {job.Step}.{" "}
          {"Effect" in job.Cancel && (needsAdministrator(job) ? isOperator() : mayDeploy(name)) && (
            <a href={`#/stack/${name}/cancel`}>Stop the {job.Kind}…</a>
          )}
        </p>
      ))}
      {asked === "cancel" && mayDeploy(name) && (
        <Dialog
          title={`Stop the work on ${name}`}
          confirm="Stop"
          danger
          missing={jobs.length === 0 ? "Nothing is under way." : ""}
          onClose={() => backTo(`#/stack/${name}`)}
          onConfirm={cancel}
        >
          {jobs.map((job) => (
            <p class="plan" key={job.ID}>The {jobTitle(job)} {effectOfCancel(job)}.</p>
          ))}
        </Dialog>
      )}
    </>
  );
}
