import { useState } from "preact/hooks";
import { send } from "../api.ts";
import { backTo } from "../hooks.ts";
import { Dialog, Warnings } from "../parts/basics.tsx";
import type { StackRow } from "../stack_rows.ts";
import { haveAllFinished, UPKEEP, type Upkeep, whySpared } from "../stack_upkeep.ts";
import { store } from "../store.ts";
import { Operator } from "../operate.ts";

const EFFECTS: Readonly<Record<Upkeep, string>> = {
  start: "Each service gets the replicas that it had before.",
  restart: "One service restarts after the other, as its update settings say. Volumes stay.",
  stop: "Settings and volumes stay. Deployments leave the services stopped until you start them.",
};

/** The dialog that stops, starts or restarts a whole stack. */
export function StackChange({ stack, action }: { stack: StackRow; action: Upkeep }) {
  // A second try after a failure must not restart a service twice.
  const [done, setDone] = useState<ReadonlySet<string>>(new Set());
  const [operator] = useState(() => new Operator(send));
  const repeats = haveAllFinished(stack.services.map(({ id }) => store.count(id)));
  const plan = stack.services.map((service) => ({
    ...service,
    spared: done.has(service.id)
      ? "is done"
      : whySpared(action, service, store.count(service.id), repeats),
  }));
  const chosen = plan.filter(({ spared }) => !spared);
  const run = async () => {
    const warnings = await operator.run(
      action,
      chosen.map(({ id }) => id),
      (ids) => setDone(new Set([...done, ...ids])),
    );
    return warnings.filter((text) => !chosen.some(({ updateWarning }) => updateWarning === text));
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
