import type { DeploymentRecord, StackVersion } from "../../src/features/stacks/model/request.ts";
import { getJson } from "../api.ts";
import { useLoaded } from "../hooks.ts";
import { Failure, Skeleton } from "../parts/basics.tsx";

/** The record of one deployment: its result, warnings and build output. */
export function Deployment({ stack, file }: { stack: string; file: StackVersion }) {
  const path = `/api/fleet/stacks/${stack}/versions/${file.Version}/record`;
  const loaded = useLoaded(path + file.Result, (signal) => getJson<DeploymentRecord>(path, signal));
  if (loaded.kind === "loading") return <Skeleton rows={2} />;
  if (loaded.kind === "failed") return <Failure message={loaded.message} />;
  const { Version, Result, Reason, Warnings, Output } = loaded.value;
  return (
    <section class="card" data-record>
      <h2>Version {Version}{Result && `: ${Result}`}</h2>
      {Reason && <pre class="plan tone-bad" tabIndex={0}>{Reason}</pre>}
      {Warnings.length === 0 && <p class="soft">No warnings were recorded.</p>}
      {Warnings.map((warning) => <p key={warning}>Warning: {warning}</p>)}
      {Output && (
        <details open={Result === "aborted"}>
          <summary>Build output</summary>
          <pre class="plan" tabIndex={0}>{Output}</pre>
        </details>
      )}
    </section>
  );
}
