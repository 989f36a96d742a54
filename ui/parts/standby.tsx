/** The card with an app's standby: its switch, its progress, and what prevents it. */
import type { PreparingStandby, StandbyState } from "@/src/model/stacks/standby_state.ts";
import {
  failoverText,
  obstacleWords,
  preparingText,
  readyText,
} from "@/src/model/stacks/standby_words.ts";
import { getJson, isOperator, send } from "../api.ts";
import { ago } from "../format.ts";
import { backTo, showPage, useLoaded } from "../hooks.ts";
import { store } from "../store.ts";
import { Bar, Dialog, Dot } from "./basics.tsx";

const EVERY_MS = 1_500;
/** A standby needs a copy, images and a lease. */
const PARTS = 3;

const pathOf = (app: string): string => `/api/fleet/stacks/${app}/standby`;

/** `asked` names the dialog that is open. */
export function Standby({ app, asked }: { app: string; asked: string }) {
  const load = (signal: AbortSignal) => getJson<StandbyState>(pathOf(app), signal);
  const loaded = useLoaded(`${app} ${asked}`, load, EVERY_MS);
  if (loaded.kind !== "there") return null;
  const standby = loaded.value;
  const isOn = standby.State !== "off";
  if (!isOn && store.list("node").length < 2) return null;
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
      <Progress app={app} standby={standby} />
      {isOperator() && asked === "standby-on" && <TurnOn app={app} />}
      {isOperator() && asked === "standby-off" && <TurnOff app={app} />}
    </section>
  );
}

function Progress({ app, standby }: { app: string; standby: StandbyState }) {
  switch (standby.State) {
    case "off":
      return (
        <p class="soft">
          A standby keeps this app ready on another machine, with a recent copy of its data.
          {!isOperator() && " It is off, and an administrator can turn it on."}
        </p>
      );
    case "preparing":
      return <Preparing app={app} standby={standby} />;
    case "ready": {
      const { CopiedAt, CopyProblem, Failover } = standby;
      const isWhole = !CopyProblem && Failover.Kind === "automatic";
      return (
        <>
          <p>
            <Dot tone={isWhole ? "ok" : "busy"} label={`${readyText(app, standby)}.`} />
          </p>
          <p class="soft">
            {CopiedAt && `The copy is ${ago(Date.parse(CopiedAt))} old. `}
            {failoverText(app, standby)}.
          </p>
          {CopyProblem && <p class="wrong">There is no newer copy: {CopyProblem}</p>}
        </>
      );
    }
    case "prevented":
      return (
        <>
          <p>
            <Dot tone="bad" label={`${app} is not ready on another machine:`} />
          </p>
          <ul class="list">
            {standby.Reasons.map((reason) => obstacleWords(app, reason)).map((
              { Sentence, WayOut },
            ) => (
              <li key={Sentence}>
                {Sentence} → <code>{WayOut}</code>
              </li>
            ))}
          </ul>
        </>
      );
  }
}

function Preparing({ app, standby }: { app: string; standby: PreparingStandby }) {
  const done = PARTS - standby.Missing.length;
  return (
    <>
      <p role="status">
        <Dot tone="busy" label={`${preparingText(app, standby)}…`} />
      </p>
      <Bar value={done} of={PARTS} label={`${done} of ${PARTS} steps`} tone="busy" />
    </>
  );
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
        Another machine gets its images, and each minute a copy of its data. Each copy pauses the
        app for a moment. If this machine dies, the app can start from that copy.
      </p>
      <p>A copy is no backup: a minute after a mistake, the copy has it too.</p>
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
