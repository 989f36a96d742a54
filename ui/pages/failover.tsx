/** The dialogs of a failover: one starts it, and one ends its notice. */
import {
  type AppFailoverPlan,
  type FailoverPlans,
  planLines,
  shutdownText,
} from "@/src/features/volumes/standby/failover_plan.model.ts";
import { getJson, send } from "../api.ts";
import { ago, inLocalTime } from "../format.ts";
import { backTo, useLoaded } from "../hooks.ts";
import { Dialog, WhenLoaded } from "../parts/basics.tsx";

const PLAN_EVERY_MS = 2_000;

const ageOf = (time: string): string => `${ago(Date.parse(time))} ago`;

function obstacleOf(plan: AppFailoverPlan): string {
  if (plan.Kind === "refused") return plan.Reason;
  return shutdownText(plan) ?? `${plan.App} has no data on a machine that counts as lost.`;
}

export function FailOver({ app }: { app: string }) {
  const load = async (signal: AbortSignal) => {
    const { Apps } = await getJson<FailoverPlans>("/api/fleet/failovers", signal);
    return Apps.find(({ App }) => App === app);
  };
  const loaded = useLoaded(app, load, PLAN_EVERY_MS);
  const plan = loaded.kind === "there" ? loaded.value : undefined;
  const isPossible = plan?.Kind === "from-copies";
  return (
    <Dialog
      title={`Start ${app} from its standby`}
      confirm="Fail over"
      danger
      wide
      missing={isPossible ? "" : plan ? obstacleOf(plan) : "There is no plan yet."}
      onClose={() => backTo(`#/stack/${app}`)}
      onConfirm={() => send("POST", `/api/fleet/stacks/${app}/failover`)}
    >
      <WhenLoaded of={loaded} rows={2}>
        {() =>
          isPossible && (
            <ul class="plan">
              {planLines(plan, ageOf).map((line) => <li key={line}>{inLocalTime(line)}</li>)}
            </ul>
          )}
      </WhenLoaded>
    </Dialog>
  );
}

export function DismissFailover({ app }: { app: string }) {
  return (
    <Dialog
      title={`Dismiss the failover of ${app}`}
      confirm="Dismiss"
      onClose={() => backTo("#/stacks")}
      onConfirm={() => send("POST", `/api/fleet/failovers/${encodeURIComponent(app)}/dismiss`)}
    >
      <p class="plan">
        The notice ends for everybody. {app}{" "}
        keeps running where it is, and the old data stays on the lost machine.
      </p>
    </Dialog>
  );
}
