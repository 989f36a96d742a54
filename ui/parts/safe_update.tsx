/** A stack's safe updates on its page: what is new, what happens now, and the last result. */
import { useState } from "preact/hooks";
import type { ServiceUpdates } from "@/src/features/updates/newer_images/model/outdated.ts";
import { findingsText, withResult } from "@/src/features/stacks/records/model/finding.ts";
import {
  DEFAULT_MIN_AGE_MS,
  type UpdateAnswer,
  type UpdateStatus,
} from "@/src/features/updates/job/model/update.ts";
import {
  logLines,
  newFilesText,
  resultText,
  stepText,
} from "@/src/features/updates/job/model/update_texts.ts";
import { getJson, mayDeploy, send } from "../api.ts";
import { useOverwrite } from "../backups/overwrite.tsx";
import { ago, dateTime } from "../format.ts";
import { backTo, useLoaded, useStore } from "../hooks.ts";
import { Dialog, Facts, Warnings, WhenLoaded } from "./basics.tsx";
import { AppUpdates, hasNewImage, hasNewVersion } from "./updates.tsx";
import { LogLines } from "./log_lines.tsx";

const DAY_MS = 24 * 3_600_000;

interface Props {
  readonly status: UpdateStatus;
  readonly onClose: () => void;
}

const pathOf = (stack: string): string => `/api/fleet/stacks/${stack}/update`;

/** Undefined until it is loaded. */
export function useUpdateStatus(name: string): UpdateStatus | undefined {
  const store = useStore();
  const key = [...store.list("update"), ...store.list("job")].map(({ v }) => v).join();
  const loaded = useLoaded(key, (signal) => getJson<UpdateStatus[]>("/api/fleet/updates", signal));
  if (loaded.kind !== "there") return undefined;
  return loaded.value.find(({ Stack }) => Stack === name) ?? { Stack: name, Settings: {} };
}

/** The card is too far down the page to explain why the app is closed. */
export function UpdateBanner({ job }: { job: NonNullable<UpdateStatus["Job"]> }) {
  return (
    <p class="banner job tone-busy" data-updating>
      <strong>A safe update is under way.</strong> {stepText(job)}.
      {job.HasData && job.Step === "judge" && " Visitors get in once it works."}
    </p>
  );
}

/** `asked` names the dialog that is open. */
export function SafeUpdates(
  { status, asked, updates = [] }: {
    status: UpdateStatus;
    asked: string;
    updates?: readonly ServiceUpdates[] | undefined;
  },
) {
  const name = status.Stack;
  const props = { status, onClose: () => backTo(`#/stack/${name}`) };
  const isMajor = updates.some(({ Updates }) =>
    Updates.some((one) => one.Command && one.Step === "major")
  );
  return (
    <>
      <Card status={status} updates={updates} />
      {mayDeploy(name) && (
        <>
          {asked === "update" && (
            <Update {...props} isMajor={isMajor} hasVersions={hasNewVersion(updates)} />
          )}
          {asked === "undo-update" && <Undo {...props} />}
          {asked === "update-settings" && <Settings {...props} />}
        </>
      )}
    </>
  );
}

function Card({ status, updates }: { status: UpdateStatus; updates: readonly ServiceUpdates[] }) {
  const { Stack: name, Settings: { Always, Schedule, Zone = "UTC" }, Job, Checkpoint, Last } =
    status;
  const link = (page: string, label: string) => (
    <a class="button" href={`#/stack/${name}/${page}`}>{label}…</a>
  );
  const isKept = Checkpoint && Date.parse(Checkpoint.Until) > Date.now();
  const result = Last && `${ago(Date.parse(Last.At))} ago: ${resultText(Last)}`;
  const seen = Last?.Failure ? [] : withResult(Last?.Findings, "works");
  return (
    <section class="card" data-stack-updates>
      <h2>Updates</h2>
      <Facts
        rows={{
          ...(Job && { Now: <span role="status">{Job.Problem ?? stepText(Job)}</span> }),
          "Newer images": updates.length > 0
            ? <AppUpdates of={updates} />
            : <span class="soft">none known</span>,
          ...(Last && !Job &&
            { "Last update": <span class={Last.Failure ? "wrong" : ""}>{result}</span> }),
          ...(Last?.NewFiles?.[0] && !Job && { "New files": newFilesText(Last) }),
          ...(seen.length > 0 && !Job && { Observed: findingsText(seen) }),
          ...(Last?.Failure?.Log && !Job && {
            Log: (
              <details>
                <summary>Its last lines</summary>
                <LogLines lines={logLines(Last)} />
              </details>
            ),
          }),
          ...(isKept && { Checkpoint: `kept until ${dateTime(Date.parse(Checkpoint.Until))}` }),
          ...(Schedule && { Schedule: `${Schedule} (${Zone})` }),
          ...(Always && { Deployments: "all are safe updates" }),
        }}
      />
      {mayDeploy(name) && (
        <div class="buttons">
          {Job && (Job.Step !== "undo" || Job.Problem) && link("cancel", "Stop the update")}
          {!Job && hasNewImage(updates) && link("update", "Update")}
          {!Job && hasNewVersion(updates) && link("versions", "Take a new version")}
          {!Job && isKept && link("undo-update", "Go back with the data")}
          {link("update-settings", "Settings")}
        </div>
      )}
    </section>
  );
}

/** Loads a plan. The last one stays on the screen while the next loads, and must not be started. */
function usePlan(path: string, body: object) {
  const key = JSON.stringify(body);
  const loaded = useLoaded(key, async () => (
    { key, plan: await send<UpdateAnswer>("POST", path, { ...body, DryRun: true }) }
  ));
  const shown = (
    <WhenLoaded of={loaded} rows={3}>
      {({ plan: { Lines, Warnings: warnings } }) => (
        <>
          {Lines.length > 0 && (
            <ul class="plan">{Lines.map((line) => <li key={line}>{line}</li>)}</ul>
          )}
          <Warnings of={warnings} />
        </>
      )}
    </WhenLoaded>
  );
  return [
    loaded.kind === "there" && loaded.value.key === key && loaded.value.plan.Changes,
    shown,
    loaded.kind === "there" ? loaded.value.plan : undefined,
  ] as const;
}

function Update(
  { status: { Stack: name }, isMajor, hasVersions, onClose }: Props & {
    isMajor: boolean;
    hasVersions: boolean;
  },
) {
  const [Major, setMajor] = useState(false);
  const [isReady, shown] = usePlan(pathOf(name), { Major });
  return (
    <Dialog
      title={`Update ${name}`}
      confirm="Update"
      wide
      missing={isReady ? "" : "There is no newer image to take."}
      onClose={onClose}
      onConfirm={() => send("POST", pathOf(name), { Major })}
    >
      {shown}
      {hasVersions && (
        <p>
          This keeps the tags. <a href={`#/stack/${name}/versions`}>Take a new version…</a>
        </p>
      )}
      {isMajor && (
        <label class="check">
          <input
            type="checkbox"
            checked={Major}
            onChange={(event) => setMajor(event.currentTarget.checked)}
          />{" "}
          Also take new major versions
        </label>
      )}
    </Dialog>
  );
}

function Undo({ status: { Stack: name }, onClose }: Props) {
  const [isReady, shown, plan] = usePlan(`${pathOf(name)}/undo`, {});
  const overwrite = useOverwrite([plan]);
  return (
    <Dialog
      title={`Go back to the checkpoint of ${name}`}
      confirm="Give up these writes"
      danger
      wide
      missing={isReady ? overwrite.missing : "There is no plan for this yet."}
      onClose={onClose}
      onConfirm={() => send("POST", `${pathOf(name)}/undo`, overwrite.body)}
    >
      {shown}
      {overwrite.field}
    </Dialog>
  );
}

function Settings({ status: { Stack: name, Settings: old }, onClose }: Props) {
  const [Always, setAlways] = useState(old.Always ?? false);
  const [Schedule, setSchedule] = useState(old.Schedule ?? "");
  const [days, setDays] = useState((old.MinAgeMs ?? DEFAULT_MIN_AGE_MS) / DAY_MS);
  const Zone = old.Zone ??
    (old.Schedule ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone);
  const settings = { Always, Schedule: Schedule.trim(), Zone, MinAgeMs: Math.round(days * DAY_MS) };
  return (
    <Dialog
      title={`Updates of ${name}`}
      confirm="Save"
      missing={days >= 0 ? "" : "Give a number of days."}
      onClose={onClose}
      onConfirm={() => send("POST", `${pathOf(name)}/settings`, settings)}
    >
      <label class="check">
        <input
          type="checkbox"
          checked={Always}
          onChange={(event) => setAlways(event.currentTarget.checked)}
        />{" "}
        Make every deployment a safe update, also from Git
      </label>
      <label class="field">
        Update automatically at these times ({Zone})
        <input
          value={Schedule}
          placeholder="never, or for Sundays at 4:00: 0 4 * * 0"
          onInput={(event) => setSchedule(event.currentTarget.value)}
        />
      </label>
      <label class="field">
        Then take only images that fleet has known for this many days
        <input
          type="number"
          min="0"
          step="any"
          value={days}
          onInput={(event) => setDays(event.currentTarget.valueAsNumber)}
        />
      </label>
    </Dialog>
  );
}
