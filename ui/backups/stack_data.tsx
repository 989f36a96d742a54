/** A stack's data on its page: the last backup, the schedule, and the dialogs that act on all of it. */
import { useState } from "preact/hooks";
import { lossNote, unusual } from "@/src/features/backups/records/model/losses.ts";
import { missingText } from "@/src/features/backups/records/model/missing_parts.ts";
import { unaccepted, uncoveredText } from "@/src/features/backups/save/uncovered.model.ts";
import {
  NEVER,
  type StackBackup,
  type StackDataStatus,
  type StackRestoreAnswer,
} from "@/src/features/backups/records/model/stack_backup.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { getJson, isOperator, mayDeploy, send } from "../api.ts";
import { ago, dateTime, inLocalTime } from "../format.ts";
import { backTo, useLoaded, useStore } from "../hooks.ts";
import { Dialog, Dot, Facts, Name as Path, Warnings, WhenLoaded } from "../parts/basics.tsx";
import { BrowseFiles } from "./browse_files.tsx";
import { checkState, damagedCount } from "./check_state.ts";
import { keptText } from "@/src/features/backups/schedules/keep_words.model.ts";
import { PlanBackups, type TypedPlan } from "./dialogs.tsx";
import { SET_ASIDE, useOverwrite } from "./overwrite.tsx";
import { lacksText } from "@/src/features/backups/records/model/project_folder.ts";
import type { StackDataPlan } from "@/src/features/volumes/jobs/stack_data.model.ts";
import type { StackMoveAnswer } from "@/src/features/volumes/moves/stack_move.model.ts";

const STATUS_EVERY_MS = 1_500;

interface Props {
  readonly status: StackDataStatus;
  readonly onClose: () => void;
}

const pathOf = (stack: string): string => `/api/fleet/stacks/${stack}`;

/** `asked` names the dialog that is open, and `target` can name the machine of a move. */
export function StackData(
  { name, volumes, asked, target }: {
    name: string;
    volumes: readonly ListedVolume[];
    asked: string;
    target: string;
  },
) {
  const load = (signal: AbortSignal) => getJson<StackDataStatus>(`${pathOf(name)}/data`, signal);
  const loaded = useLoaded(`${name} ${asked}`, load, STATUS_EVERY_MS);
  const hasOthers = useStore().list("node").length > 1;
  if (loaded.kind !== "there" || loaded.value.IsClone) return null;
  const status = loaded.value;
  const props = { status, onClose: () => backTo(`#/stack/${name}`) };
  const hasFiles = status.Data.length > 0 || status.ProjectFiles !== undefined;
  return (
    <>
      {(hasFiles || status.Uncovered?.[0] || status.GoodBackup || status.Job)
        ? <Card status={status} damaged={damagedCount(volumes)} />
        : status.Home && hasOthers && isOperator() && (
          <p>
            <a class="button" href={`#/stack/${name}/move`}>Move…</a>
          </p>
        )}
      {asked === "backup" && mayDeploy(name) && <BackUp {...props} />}
      {asked === "restore" && mayDeploy(name) && <Restore {...props} />}
      {asked === "files" && isOperator() && <BrowseFiles stack={name} onClose={props.onClose} />}
      {asked === "move" && isOperator() && <Move {...props} target={target} />}
      {asked === "schedule" && isOperator() && <Schedule {...props} />}
    </>
  );
}

function Card({ status, damaged }: { status: StackDataStatus; damaged: number }) {
  const { Name: name, Data, Plan, IsCommon, GoodBackup, LastBackup, LastRestore } = status;
  const link = (page: string, label: string) => (
    <a class="button" href={`#/stack/${name}/${page}`}>{label}…</a>
  );
  const { Schedule = NEVER, Zone = "UTC" } = Plan ?? {};
  const lacked = status.Uncovered ?? [];
  return (
    <section class="card" data-stack-data>
      <h2>Data</h2>
      <Facts
        rows={{
          Volumes: (
            <span class="chips">
              {Data.map(({ Name, Node, Excluded }) => (
                <span class="chip" key={Name + Node}>
                  <Path of={Name} />{" "}
                  <span class="soft">on {Node}{Excluded && ", not in backups"}</span>
                </span>
              ))}
            </span>
          ),
          ...(status.ProjectFiles && { "Mounted files": status.ProjectFiles.join(", ") }),
          ...(lacked.length > 0 &&
            {
              "Not in backups": (
                <span class={unaccepted(lacked)[0] ? "wrong" : ""}>{uncoveredText(lacked)}</span>
              ),
            }),
          [unaccepted(lacked)[0] || status.Check?.Damaged ? "Last backup" : "Whole backup"]:
            GoodBackup &&
            `${ago(Date.parse(GoodBackup.At))} ago`,
          ...(LastBackup?.Missing && {
            "Partial backup": (
              <span class="wrong">
                {ago(Date.parse(LastBackup.At))} ago; it {missingText(LastBackup.Missing)}
              </span>
            ),
          }),
          ...(GoodBackup?.Lacks && { "Keep elsewhere": lacksText(GoodBackup.Lacks) }),
          ...(LastRestore?.ProjectNote && { "Restored files": LastRestore.ProjectNote }),
          ...(GoodBackup && { Checked: <Dot {...checkState([status.Check ?? {}], damaged)} /> }),
          Schedule: Schedule === NEVER
            ? ""
            : `${Schedule} (${Zone})${IsCommon ? ", as for all apps" : ""}`,
          ...(Schedule !== NEVER && { Kept: keptText(Plan) }),
          ...(LastRestore && {
            "Last restore": LastRestore.Problem === undefined
              ? `${ago(Date.parse(LastRestore.At))} ago, from ${
                LastRestore.Backup ? `backup ${LastRestore.Backup}` : "set-aside data"
              }${LastRestore.Note ? `; ${LastRestore.Note}` : ""}`
              : <span class="wrong">failed: {LastRestore.Problem}</span>,
          }),
          ...(LastRestore?.Unrestored && {
            "Not restored": <span class="wrong">{LastRestore.Unrestored.join(", ")}</span>,
          }),
        }}
      />
      <div class="buttons">
        {mayDeploy(name) && <>{link("backup", "Back up")}{link("restore", "Restore")}</>}
        {isOperator() && (
          <>{link("files", "Browse backups")}{link("schedule", "Schedule")}{link("move", "Move")}</>
        )}
      </div>
    </section>
  );
}

const NO_REPOSITORY = "The cluster has no backup repository. An administrator sets it under Data.";

function BackUp({ status: { Name: name, Data, HasRepository }, onClose }: Props) {
  const before = Data.filter(({ Excluded }) => Excluded).map(({ Name }) => Name);
  const [Exclude, setExclude] = useState(before);
  const start = async () => {
    const Include = before.filter((one) => !Exclude.includes(one));
    if (Include.length > 0 || Exclude.some((one) => !before.includes(one))) {
      await send("POST", `${pathOf(name)}/plan-backups`, { Exclude, Include });
    }
    await send("POST", `${pathOf(name)}/backup`);
  };
  return (
    <Dialog
      title={`Back up ${name}`}
      confirm="Back up"
      missing={HasRepository ? "" : NO_REPOSITORY}
      onClose={onClose}
      onConfirm={start}
    >
      {[...Map.groupBy(Data, ({ Name }) => Name)].map(([Name, places]) => (
        <label class="check" key={Name}>
          <input
            type="checkbox"
            checked={!Exclude.includes(Name)}
            disabled={!isOperator()}
            onChange={({ currentTarget: { checked } }) =>
              setExclude(
                checked
                  ? Exclude.filter((one) =>
                    one !== Name
                  )
                  : [...Exclude, Name],
              )}
          />{" "}
          {Name}{" "}
          <span class="soft">
            on {places.map(({ Node }) => Node).join(", ")}
          </span>
        </label>
      ))}
      <p class="plan">
        The backup has this data from one moment, and the version that runs. Tasks pause for a few
        seconds. Data that you leave out stays out of later backups too.
      </p>
    </Dialog>
  );
}

/** Loads a plan. The last one stays on the screen while the next loads, and must not be started. */
function usePlan<T extends StackDataPlan>(path: string, body: object) {
  const key = JSON.stringify(body);
  const loaded = useLoaded(key, async () => (
    { key, plan: await send<T>("POST", path, { ...body, DryRun: true }) }
  ));
  const plan = loaded.kind === "there" && loaded.value.key === key ? loaded.value.plan : undefined;
  const shown = (
    <WhenLoaded of={loaded} rows={3}>
      {({ plan: { Lines, Warnings: warnings, Problems } }) => (
        <>
          {Problems.length === 0 && Lines.length > 0 && (
            <ul class="plan">{Lines.map((line) => <li key={line}>{inLocalTime(line)}</li>)}</ul>
          )}
          <Warnings of={[...warnings, ...Problems]} />
        </>
      )}
    </WhenLoaded>
  );
  return [plan?.Problems.length === 0 ? plan : undefined, shown] as const;
}

function needsChoice([newest, ...older]: readonly StackBackup[]): boolean {
  if (newest?.Missing && older.some(({ Missing }) => !Missing)) return true;
  return unusual(newest?.Lost).length > 0;
}

function Restore({ status: { Name: name }, onClose }: Props) {
  const [Backup, setBackup] = useState("");
  const all = useLoaded(
    name,
    (signal) => getJson<StackBackup[]>(`${pathOf(name)}/backups`, signal),
  );
  const mustChoose = all.kind === "there" && needsChoice(all.value);
  const [plan, shown] = usePlan<StackRestoreAnswer>(`${pathOf(name)}/restore`, { Backup });
  const overwrite = useOverwrite([plan]);
  return (
    <Dialog
      title={`Restore ${name}`}
      confirm="Replace data and services"
      danger
      wide
      missing={plan ? overwrite.missing : "There is no plan for this restore yet."}
      onClose={onClose}
      onConfirm={() =>
        send("POST", `${pathOf(name)}/restore`, { Backup: plan!.Backup.ID, ...overwrite.body })}
    >
      {all.kind === "there" && all.value.length > 0 && (
        <label class="field">
          Backup
          <select
            value={Backup || (mustChoose ? "" : all.value[0]!.ID)}
            onChange={(event) => setBackup(event.currentTarget.value)}
          >
            {mustChoose && <option value="" disabled>Choose: the newest backup lacks data</option>}
            {all.value.map(({ ID, Time, Version, Foreign, ...rest }) => (
              <option key={ID} value={ID}>
                {dateTime(Date.parse(Time))}
                {Version && `, version ${Version}`}
                {rest.Damaged && ", damaged"}
                {Foreign && ", from another cluster"}
                {lossNote(rest) && `: ${lossNote(rest)}`}
              </option>
            ))}
          </select>
        </label>
      )}
      {shown}
      <p>
        All services of the app are removed, and those of the backup start with its data.
      </p>
      {overwrite.field || <p>{SET_ASIDE}</p>}
    </Dialog>
  );
}

function Move({ status: { Name: name, Data, Home }, onClose, target }: Props & { target: string }) {
  const nodes = useStore().list("node").filter(({ state }) => state === "ready");
  const other = nodes.find((node) => Data.some(({ Node }) => Node !== node.name)) ??
    nodes.find((node) => node.name !== Home) ?? nodes[0];
  const [Node, setNode] = useState(target || (other?.id ?? ""));
  const [plan, shown] = usePlan<StackMoveAnswer>(`${pathOf(name)}/move`, { Node });
  return (
    <Dialog
      title={`Move ${name}`}
      confirm="Move"
      wide
      missing={plan?.Moves.length || plan?.Project ? "" : "Nothing can move to this machine."}
      onClose={onClose}
      onConfirm={() => send("POST", `${pathOf(name)}/move`, { Node })}
    >
      <label class="field">
        To the machine
        <select value={Node} onChange={(event) => setNode(event.currentTarget.value)}>
          {nodes.map(({ id, name }) => <option key={id} value={id}>{name}</option>)}
        </select>
      </label>
      {shown}
      {plan?.Project && <p>This machine becomes the home of {name}.</p>}
    </Dialog>
  );
}

/** Only the cluster's first schedule is for all apps by default, so that no other app loses one. */
function Schedule({ status: { Name: name, Plan }, onClose }: Props) {
  const [isForAll, setForAll] = useState(Plan?.Schedule === undefined);
  const save = async (typed: TypedPlan) => {
    // An empty schedule would give the app the common one.
    const plan = { ...typed, Schedule: typed.Schedule || NEVER };
    if (isForAll) await send("POST", "/api/fleet/repository/plan-backups", plan);
    const own = isForAll ? { Schedule: "", Zone: "" } : plan;
    await send("POST", `${pathOf(name)}/plan-backups`, own);
  };
  return (
    <PlanBackups name={isForAll ? "all apps" : name} plan={Plan} onClose={onClose} save={save}>
      <label class="check">
        <input
          type="checkbox"
          checked={isForAll}
          onChange={(event) => setForAll(event.currentTarget.checked)}
        />{" "}
        For all apps without a schedule of their own, also future ones
      </label>
    </PlanBackups>
  );
}
