/** What runs on a stack and its volumes, and the one dialog that cancels it. */
import { needsAdministrator } from "../../src/features/jobs/model/listed_job.ts";
import type { CancelOutcome, ListedJob } from "../../src/features/jobs/model/listed_job.ts";
import { jobTitle } from "../../src/model/job.ts";
import { getJson, isOperator, mayDeploy, send } from "../api.ts";
import { backTo, useLoaded } from "../hooks.ts";
import { Dialog } from "./basics.tsx";

const LOAD_EVERY_MS = 2_000;
/** Links of 0.3.0 have the last two. */
const PAGES = ["cancel", "cancel-job", "cancel-update"];

function prospect({ Cancel, ...job }: ListedJob): string {
  if ("Refusal" in Cancel) return `continues: ${Cancel.Refusal}`;
  return needsAdministrator(job) && !isOperator()
    ? "continues: only an administrator can cancel it"
    : `ends: ${Cancel.Effect}`;
}

/** `asked` names the dialog that is open. */
export function StackJobs({ name, asked }: { name: string; asked: string }) {
  const load = (signal: AbortSignal) => getJson<ListedJob[]>("/api/fleet/jobs", signal);
  const loaded = useLoaded(`${name} ${asked}`, load, LOAD_EVERY_MS);
  if (loaded.kind !== "there") return null;
  const jobs = loaded.value.filter(({ Stacks }) => Stacks.includes(name));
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
      {/* The jobs of the whole stack have their cards. */}
      {jobs.filter(({ Stack }) => !Stack).map((job) => (
        <p class="banner" key={job.ID} data-job>
          <strong>The {jobTitle(job)} is under way:</strong> {job.Step}.{" "}
          {isOperator() && <a href={`#/stack/${name}/cancel`}>Stop…</a>}
        </p>
      ))}
      {PAGES.includes(asked) && mayDeploy(name) && (
        <Dialog
          title={`Stop the work on ${name}`}
          confirm="Stop"
          danger
          onClose={() => backTo(`#/stack/${name}`)}
          onConfirm={cancel}
        >
          {jobs.map((job) => <p class="plan" key={job.ID}>The {jobTitle(job)} {prospect(job)}.</p>)}
          {jobs.length === 0 && <p class="plan">Nothing is under way.</p>}
        </Dialog>
      )}
    </>
  );
}
