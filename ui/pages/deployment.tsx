import type { DeploymentRecord, StackVersion } from "../../src/features/stacks/model/request.ts";
import type { Deployment as Job, Progress } from "../../src/features/stacks/model/stack.ts";
import { getJson, mayDeploy } from "../api.ts";
import { useLoaded, useStore } from "../hooks.ts";
import { Badge, Name, Table, WhenLoaded } from "../parts/basics.tsx";

const TONES = { waiting: "busy", ready: "ok", failed: "bad", "rolled-back": "bad" } as const;

/** One deployment: how far each service is, and for deployers its warnings and build output. */
export function Deployment({ stack, file }: { stack: string; file: StackVersion }) {
  const { Version, Result } = file;
  const path = `/api/fleet/stacks/${stack}`;
  const row = useStore().list("deployment").find(({ id }) => id === `${stack}.${Version}`);
  const hasProgress = row && (Result === "deploying" || Result === "failed");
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

function Services({ of }: { of: readonly Progress[] }) {
  return (
    <Table caption="Progress of the deployment" head={["Service", "Progress", "Trouble"]}>
      {of.map(({ ID, Name: name, State, Reason, Trouble }) => (
        <tr key={ID}>
          <td>
            <a href={`#/service/${ID}`}>
              <Name of={name} />
            </a>
          </td>
          <td>
            <Badge tone={TONES[State]} label={State.replace("-", " ")} />
          </td>
          <td class="reason">
            {[Reason, !Reason?.includes(Trouble?.Err ?? "") && Trouble?.Err].filter(Boolean)
              .join(": ")}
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
