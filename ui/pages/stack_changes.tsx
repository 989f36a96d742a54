import { useState } from "preact/hooks";
import { messageOf } from "../../src/base/errors.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { resumedSpec, withStop } from "../../src/model/stopped.ts";
import { getJson, send } from "../api.ts";
import { backTo } from "../hooks.ts";
import { Dialog, Warnings } from "../parts/basics.tsx";
import type { StackRow } from "../stack_rows.ts";
import { UPKEEP, whySpared } from "../stack_upkeep.ts";
import type { Upkeep } from "../stack_upkeep.ts";
import { store } from "../store.ts";
import { forced } from "./service_changes.tsx";
import type { FullService } from "./service_changes.tsx";

const NEXT: Readonly<Record<Upkeep, (spec: ServiceSpec) => ServiceSpec | undefined>> = {
  start: resumedSpec,
  restart: forced,
  stop: withStop,
};
const EFFECTS: Readonly<Record<Upkeep, string>> = {
  start: "Each service gets the replicas that it had before the stop.",
  restart: "Tasks are replaced as each service's update settings say. Volumes stay.",
  stop: "Settings and volumes stay. Deployments leave the services stopped until you start them.",
};

/** The dialog that stops, starts or restarts a whole stack. */
export function StackChange({ stack, action }: { stack: StackRow; action: Upkeep }) {
  // A second try after a failure must not restart a service twice.
  const [done, setDone] = useState<ReadonlySet<string>>(new Set());
  const plan = stack.services.map((service) => ({
    ...service,
    spared: done.has(service.id) ? "is done" : whySpared(action, service, store.count(service.id)),
  }));
  const chosen = plan.filter(({ spared }) => !spared);
  const run = async () => {
    const failures: string[] = [];
    const warnings: string[] = [];
    for (const { id, name, updateWarning } of chosen) {
      try {
        warnings.push(...(await change(id, action)).filter((text) => text !== updateWarning));
        setDone((before) => new Set([...before, id]));
      } catch (error) {
        failures.push(`${name}: ${messageOf(error)}`);
      }
    }
    if (failures.length > 0) throw new Error(`Cannot ${action} ${failures.join("; ")}`);
    // A stop is answered with the warning that the service stays stopped.
    return action === "stop" ? [] : warnings;
  };
  return (
    <Dialog
      title={`${UPKEEP[action]} ${stack.name}`}
      confirm={UPKEEP[action]}
      danger={action === "stop"}
      missing={chosen.length + done.size === 0 ? `There is nothing to ${action}.` : ""}
      onClose={() => backTo(`#/stack/${stack.name}`)}
      onConfirm={run}
    >
      <ul class="plain plan">
        {plan.map(({ id, name, spared }) => (
          <li key={id} class={spared && "soft"}>
            <strong>{name}</strong> {spared ?? `will ${action}`}
          </li>
        ))}
      </ul>
      <p>{EFFECTS[action]}</p>
      {action === "restart" && <Warnings of={chosen.map(({ updateWarning }) => updateWarning)} />}
    </Dialog>
  );
}

/** Returns the API's warnings. */
async function change(id: string, action: Upkeep): Promise<readonly string[]> {
  const { Spec, Version } = await getJson<FullService>(`/api/services/${id}`);
  const next = NEXT[action](Spec);
  if (!next) return [];
  const path = `/api/services/${id}/update?version=${Version.Index}`;
  return (await send<{ Warnings: string[] | null }>("POST", path, next)).Warnings ?? [];
}
