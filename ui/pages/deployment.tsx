import { causeOf } from "@/src/features/stacks/verdict/deployment_findings.model.ts";
import { FINDING_TITLES } from "@/src/features/stacks/records/model/finding.ts";
import type {
  DeploymentRecord,
  StackVersion,
} from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { Deployment as Job, Progress } from "@/src/features/stacks/records/model/stack.ts";
import { getJson, mayDeploy } from "../api.ts";
import { useLoaded, useStore } from "../hooks.ts";
import { Badge, Name, Table, WhenLoaded } from "../parts/basics.tsx";

const TONES = { waiting: "busy", ready: "ok", failed: "bad", "rolled-back": "bad" } as const;
const FINDING_TONES = { "works": "ok", "failed": "bad", "not-checked": "idle" } as const;

/** One deployment: how far each service is, and for deployers its warnings and build output. */
export function Deployment({ stack, file }: { stack: string; file: StackVersion }) {
  const { Version, Result } = file;
  const path = `/api/fleet/stacks/${stack}`;
  const row = useStore().list("deployment").find(({ id }) => id === `${stack}.${Version}`);
  const hasProgress = row && Result && ["deploying", "converged", "failed"].includes(Result);
  const loaded = useLoaded(`${Version} ${Result} ${row?.v}`, (signal) =>
    Promise.all([
      hasProgress ? getJson<Job>(`${path}/deployments/${Version}`, signal) : undefined,
      mayDeploy(stack)
        ? getJson<DeploymentRecord>(`${path}/versions/${Version}/record`, signal)
        : undefined,
    ]));
  return (
    <section class="card" data-record>
      <div class="page-head">
        <h2>Version {Version}{Result && `: ${file.Undone ? "undone" : Result}`}</h2>
        {Result === "deploying" && mayDeploy(stack) && (
          <a class="button" href={`#/stack/${stack}/cancel`}>Cancel the deployment…</a>
        )}
      </div>
      {Result === "cancelled" && (
        <p>
          Some tasks may have this version, and others an earlier one.
        </p>
      )}
      <WhenLoaded of={loaded} rows={2}>
        {([job, record]) => (
          <>
            {job && <Services of={job.Services} />}
            {record && <Record of={record} isExplained={job?.Services.some((one) => one.Reason)} />}
          </>
        )}
      </WhenLoaded>
    </section>
  );
}

const stateOf = ({ State, Reason, Finding }: Progress) =>
  Finding && !Reason
    ? { tone: FINDING_TONES[Finding.Result], label: FINDING_TITLES[Finding.Result].toLowerCase() }
    : { tone: TONES[State], label: State.replace("-", " ") };

function Services({ of }: { of: readonly Progress[] }) {
  return (
    <Table caption="Progress of the deployment" head={["Service", "Result", "Reason"]}>
      {of.map((one) => (
        <tr key={one.ID}>
          <td>
            <a href={`#/service/${one.ID}`}>
              <Name of={one.Name} />
            </a>
          </td>
          <td>
            <Badge {...stateOf(one)} />
          </td>
          <td class="reason">
            {one.Reason ? causeOf(one) : one.Finding?.Why ?? one.Trouble?.Err}
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Record({ of, isExplained }: { of: DeploymentRecord; isExplained: boolean | undefined }) {
  const { Result, Reason, Warnings, Output } = of;
  return (
    <>
      {Reason && !isExplained && <pre class="plan tone-bad" tabIndex={0}>{Reason}</pre>}
      {Warnings.length === 0 && <p class="soft">No warnings were recorded.</p>}
      {Warnings.map((warning) => <p key={warning}>Warning: {warning}</p>)}
      {Output && (
        <details open={Result === "aborted"}>
          <summary>Build output</summary>
          <pre class="plan" tabIndex={0}>{Output}</pre>
        </details>
      )}
    </>
  );
}
