/** The dialogs that make a clone of an app, and remove one. */
import { useEffect, useState } from "preact/hooks";
import type { StackBackup } from "@/src/features/backups/records/model/stack_backup.ts";
import type {
  CloneAnswer,
  CloneRequest,
  CloneStatus,
} from "@/src/features/clones/records/model/clone_api.ts";
import { getJson, send } from "../api.ts";
import { dateTime, inLocalTime } from "../format.ts";
import { backTo, useLoaded, useStore } from "../hooks.ts";
import type { Loaded } from "../loading.ts";
import { Bar, Dialog, Failure, Name, Warnings, WhenLoaded } from "../parts/basics.tsx";
import { Check, Field, useForm } from "../parts/field.tsx";
import { withCause } from "@/src/base/errors.ts";

/** The nodes measure the data for each plan, so a plan waits for a pause in typing. */
const PAUSE_MS = 400;
const STATUS_EVERY_MS = 1_000;

const clonePath = (stack: string): string => `/api/fleet/stacks/${stack}/clone`;

interface Props {
  readonly source: string;
  /** The id of the backup that is chosen at first. */
  readonly backup?: string | undefined;
  readonly onClose: () => void;
}

export function CloneApp(props: Props) {
  const [started, setStarted] = useState<string>();
  return started === undefined
    ? <Choose {...props} onStart={setStarted} />
    : <Progress name={started} onClose={props.onClose} />;
}

function Choose(
  { source, backup = "", onClose, onStart }: Props & { onStart(name: string): void },
) {
  const [form, field] = useForm({
    name: `${source}-test`,
    backup,
    isOpen: false,
    without: [] as string[],
  });
  const backups = useLoaded(
    source,
    (signal) => getJson<StackBackup[]>(`/api/fleet/stacks/${source}/backups`, signal),
  );
  const keys = useStore().list("service").filter(({ stack }) => stack === source)
    .map(({ name }) => name.slice(source.length + 1));
  const request: CloneRequest = {
    Name: form.name.trim(),
    ...(form.backup && { Backup: form.backup }),
    Without: form.without,
    Open: form.isOpen,
  };
  const planned = useClonePlan(source, request);
  const start = async () =>
    onStart((await send<CloneAnswer>("POST", clonePath(source), request)).Name);
  return (
    <Dialog
      title={`Clone ${source}`}
      confirm="Clone"
      keepOpen
      missing={planned.kind === "there" ? "" : "There is no plan for this clone yet."}
      onClose={onClose}
      onConfirm={start}
    >
      <Field label="Name of the clone" {...field("name")} />
      <label class="field">
        With the data of
        <select
          value={form.backup}
          onChange={(event) => field("backup").onChange(event.currentTarget.value)}
        >
          <option value="">now</option>
          {backups.kind === "there" &&
            backups.value.map(({ ID, Time, Damaged }) => (
              <option key={ID} value={ID}>
                the backup of {dateTime(Date.parse(Time))}
                {Damaged && ", damaged"}
              </option>
            ))}
        </select>
      </label>
      {keys.length > 1 && keys.map((key) => (
        <Check
          key={key}
          label={`With the service ${key}`}
          value={!form.without.includes(key)}
          onChange={(isIn) =>
            field("without").onChange(
              isIn ? form.without.filter((other) => other !== key) : [...form.without, key],
            )}
        />
      ))}
      <Check label="Let it reach the internet and your network" {...field("isOpen")} />
      <WhenLoaded of={planned} rows={2}>
        {({ Lines, Warnings: warnings }) => (
          <>
            {Lines.map((line) => (
              <p class="plan" key={line}>
                <Name of={inLocalTime(line)} />
              </p>
            ))}
            <Warnings of={warnings} />
          </>
        )}
      </WhenLoaded>
      <p>
        {form.isOpen
          ? `The clone has the passwords of ${source}, so it can send mail and change what they open.`
          : `The clone is sealed: it reaches nothing outside itself, and cannot change ${source}.`}
      </p>
    </Dialog>
  );
}

/** The plan of exactly this request. */
function useClonePlan(source: string, request: CloneRequest): Loaded<CloneAnswer> {
  const key = JSON.stringify(request);
  const loaded = useLoaded(key, async (signal) => {
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    signal.throwIfAborted();
    const plan = await send<CloneAnswer>("POST", clonePath(source), { ...request, DryRun: true });
    return { ...plan, key };
  });
  return loaded.kind === "there" && loaded.value.key !== key ? { kind: "loading" } : loaded;
}

/** A clone has no page while its data is copied, or after that has failed. */
function Progress({ name, onClose }: { name: string; onClose: () => void }) {
  const load = (signal: AbortSignal) => getJson<CloneStatus>(clonePath(name), signal);
  const loaded = useLoaded(name, load, STATUS_EVERY_MS);
  const isMade = loaded.kind === "there" && loaded.value.State === "made";
  useEffect(() => {
    if (isMade) location.hash = `#/stack/${name}`;
  }, [isMade]);
  return (
    <Dialog
      title={`Making ${name}`}
      confirm="Close"
      isResult
      onClose={onClose}
      onConfirm={() => Promise.resolve()}
    >
      <WhenLoaded of={loaded} rows={1}>
        {({ State, Job, Problem = "it was removed" }) =>
          State === "removing" || State === "gone"
            ? <Failure message={withCause(`${name} was not made`, Problem)} />
            : (
              <>
                <Bar value={0} of={0} tone="busy" label={Job?.Step ?? "starting"} />
                <p class="soft">The work goes on if you close this.</p>
              </>
            )}
      </WhenLoaded>
    </Dialog>
  );
}

export function RemoveClone({ name, original }: { name: string; original: string }) {
  return (
    <Dialog
      title={`Remove ${name}`}
      confirm="Remove with its data"
      danger
      onClose={() => backTo(`#/stack/${name}`)}
      onConfirm={async () => {
        await send("DELETE", clonePath(name));
        location.hash = "#/stacks";
      }}
    >
      <p class="plan">
        The clone goes with all its data, which no backup has. {original} stays as it is.
      </p>
    </Dialog>
  );
}
