/** The card with an app's standby: its switch, its progress, and what prevents it. */
import { standbyReport } from "@/src/features/stacks/status/notes.model.ts";
import type { PreparingStandby } from "@/src/model/stacks/standby_state.ts";
import { isOperator, send } from "../api.ts";
import type { Status } from "../apps.ts";
import { inLocalTime } from "../format.ts";
import { backTo, showPage } from "../hooks.ts";
import { Bar, Dialog, Dot } from "./basics.tsx";

/** A standby needs a copy, images and a lease. */
const PARTS = 3;

const pathOf = (app: string): string => `/api/fleet/stacks/${app}/standby`;

/** `asked` names the dialog that is open. */
export function Standby({ status, asked }: { status: Status; asked: string }) {
  const { Name: app, Standby: standby } = status.app;
  const isOn = standby.State !== "off";
  if (!isOn && status.cluster.Machines.length < 2) return null;
  return (
    <section class="card standby" data-standby={standby.State}>
      <div class="page-head">
        <h2 id="standby">Standby</h2>
        {isOperator() && (
          <button
            type="button"
            class="switch"
            role="switch"
            aria-checked={isOn}
            aria-labelledby="standby"
            onClick={() => showPage(`#/stack/${app}/standby-${isOn ? "off" : "on"}`)}
          >
            {isOn ? "On" : "Off"}
          </button>
        )}
      </div>
      {isOn ? <Report {...status} /> : (
        <p class="soft">
          A standby keeps this app ready on another machine, with a recent copy of its data.
          {!isOperator() && " It is off, and an administrator can turn it on."}
        </p>
      )}
      {standby.State === "preparing" && <Progress standby={standby} />}
      {isOperator() && asked === "standby-on" && <TurnOn app={app} />}
      {isOperator() && asked === "standby-off" && <TurnOff app={app} />}
    </section>
  );
}

function Report({ app, cluster }: Status) {
  const { tone, text, details } = standbyReport(app, cluster);
  return (
    <>
      <p role="status">
        <Dot tone={tone} label={text} />
      </p>
      {details.map((line) => <p class="soft" key={line}>{inLocalTime(line)}</p>)}
    </>
  );
}

function Progress({ standby }: { standby: PreparingStandby }) {
  const done = PARTS - standby.Missing.length;
  return <Bar value={done} of={PARTS} label={`${done} of ${PARTS} steps`} tone="busy" />;
}

async function setStandby(app: string, body: { Off?: true }): Promise<readonly string[]> {
  const { Warnings } = await send<{ Warnings: string[] }>("POST", pathOf(app), body);
  return Warnings;
}

function TurnOn({ app }: { app: string }) {
  return (
    <Dialog
      title={`Keep ${app} ready on another machine`}
      confirm="Turn on"
      onClose={() => backTo(`#/stack/${app}`)}
      onConfirm={() => setStandby(app, {})}
    >
      <p class="plan">
        Another machine gets its images, and regular copies of its data. A copy can pause the app
        for a moment. If this machine dies, the app can start from the last copy.
      </p>
      <p>A copy is no backup: soon after a mistake, the copy has it too.</p>
    </Dialog>
  );
}

function TurnOff({ app }: { app: string }) {
  return (
    <Dialog
      title={`End the standby of ${app}`}
      confirm="Turn off"
      danger
      onClose={() => backTo(`#/stack/${app}`)}
      onConfirm={() => setStandby(app, { Off: true })}
    >
      <p class="plan">
        The standby's copies are removed, and the app keeps running. If its machine dies, an app
        with data then waits for that machine.
      </p>
    </Dialog>
  );
}
