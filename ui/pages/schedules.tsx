import type { BackupSchedule } from "@/src/features/backups/records/model/stack_backup.ts";
import { CRONJOB, isCronjob } from "@/src/model/services/schedule_labels.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { getJson, mayMaintain } from "../api.ts";
import { changeService } from "../change_service.ts";
import { dateTime, span } from "../format.ts";
import { backTo, showPage, useLoaded, useNow, useStore } from "../hooks.ts";
import { Dialog, Empty, Name, Table, Warnings, WhenLoaded } from "../parts/basics.tsx";
import { forced, type ScheduledRun } from "@/src/model/services/service.ts";
import { causeSuffix, withCause } from "@/src/base/errors.ts";
import { withoutTaskWord } from "@/src/model/tasks/task_restarts.ts";

const PAGE = "#/schedules";
const LOOK_EVERY_MS = 3_000;

interface Scheduled {
  readonly ID: string;
  readonly Spec: ServiceSpec;
  readonly Schedule: {
    readonly Expression: string;
    readonly Zone: string;
    readonly Next?: string;
    readonly Runs: readonly ScheduledRun[];
  };
}

/** The services that run at set times. If `asked` is `run`, a dialog starts the service `id`. */
export function Schedules({ asked, id }: { asked: string; id: string }) {
  const rows = useStore().tables.service;
  const loaded = useLoaded(asked, async (signal) => {
    const all = await getJson<Partial<Scheduled>[]>("/api/services", signal);
    return all.filter((one): one is Scheduled => !!one.Schedule?.Expression)
      .sort((a, b) => a.Spec.Name! < b.Spec.Name! ? -1 : 1);
  }, LOOK_EVERY_MS);
  const backups = useLoaded(
    "",
    (signal) => getJson<BackupSchedule[]>("/api/fleet/backup-schedules", signal),
    LOOK_EVERY_MS,
  );
  const hasBackups = backups.kind === "there" && backups.value.length > 0;
  const mayRun = ({ ID }: Scheduled) => mayMaintain(rows.get(ID)?.stack ?? "");
  const chosen = loaded.kind === "there" && loaded.value.find(({ ID }) => ID === id);
  return (
    <>
      <div class="page-head">
        <h1>Schedules</h1>
      </div>
      <WhenLoaded of={loaded}>
        {(all) =>
          all.length === 0
            ? (
              <Empty title={hasBackups ? "No service has a schedule" : "No schedules yet"}>
                To run or restart a <a href="#/services">service</a>{" "}
                at set times, give it a label such as <code>fleet.schedule: 0 3 * * *</code>.
              </Empty>
            )
            : (
              <Table caption="Schedules" head={["Service", "Schedule", "Next run", "Last run", ""]}>
                {all.map((one) => <Row key={one.ID} service={one} mayRun={mayRun(one)} />)}
              </Table>
            )}
      </WhenLoaded>
      {hasBackups && <Backups all={backups.value} />}
      {asked === "run" && chosen && mayRun(chosen) && (
        <RunNow service={chosen} warning={rows.get(id)?.updateWarning} />
      )}
    </>
  );
}

function Backups({ all }: { all: readonly BackupSchedule[] }) {
  const now = useNow();
  return (
    <section class="card">
      <h2>Backups</h2>
      <Table
        caption="Schedules of backups"
        head={["Data", "Schedule", "Next backup", "Last backup"]}
      >
        {all.map(({ Of, Name: name, Schedule, Zone, Next, Last }) => (
          <tr key={`${Of} ${name}`}>
            <td>
              {Of}{" "}
              <a href={Of === "stack" ? `#/stack/${name}` : "#/volumes"}>
                <Name of={name} />
              </a>
            </td>
            <td>
              <code>{Schedule}</code> {Zone}
            </td>
            <td>{nextText(Next, now)}</td>
            <td class={Last?.Problem ? "wide tone-bad" : "wide"}>
              {Last ? dateTime(Date.parse(Last.At)) : "none yet"}
              {Last?.Problem && withCause(", failed", Last.Problem)}
            </td>
          </tr>
        ))}
      </Table>
    </section>
  );
}

function nextText(time: string | undefined, now: number): string {
  const next = Date.parse(time ?? "");
  return next ? `${dateTime(next)}, in ${span(Math.max(0, next - now))}` : "never";
}

function Row({ service: { ID, Spec, Schedule }, mayRun }: { service: Scheduled; mayRun: boolean }) {
  const now = useNow();
  const last = Schedule.Runs.at(-1);
  return (
    <tr>
      <td>
        <a href={`#/service/${ID}`}>
          <Name of={Spec.Name!} />
        </a>
      </td>
      <td>
        <code>{Schedule.Expression}</code> {Schedule.Zone}
      </td>
      <td>
        {isOff(Spec) ? "none while it is stopped" : nextText(Schedule.Next, now)}
      </td>
      <td class={last?.State === "failed" ? "wide tone-bad" : "wide"}>
        {last ? `${dateTime(Date.parse(last.Until ?? last.Due))}, ${last.State}` : "none yet"}
        {causeSuffix(withoutTaskWord(last?.Err ?? ""))}
      </td>
      <td class="actions">
        {mayRun && (
          <button type="button" onClick={() => showPage(`${PAGE}/run/${ID}`)}>
            Run now… <span class="hidden-text">{Spec.Name}</span>
          </button>
        )}
      </td>
    </tr>
  );
}

function RunNow(
  { service: { ID, Spec }, warning }: { service: Scheduled; warning: string | undefined },
) {
  const isJob = Spec.Mode?.ReplicatedJob || Spec.Mode?.GlobalJob || isCronjob(Spec);
  return (
    <Dialog
      title={`Run ${Spec.Name} now`}
      confirm="Run now"
      missing={isOff(Spec) ? "It is stopped: start it first." : ""}
      onClose={() => backTo(PAGE)}
      onConfirm={() => changeService(ID, withRun)}
    >
      <p class="plan">
        {isJob ? "A run starts, and can end one that is under way." : "Its tasks restart."}{" "}
        The schedule stays as it is.
      </p>
      <Warnings of={[warning]} />
    </Dialog>
  );
}

const isOff = (spec: ServiceSpec) =>
  isStopped(spec) || withRun(spec).Mode?.Replicated?.Replicas === 0;

/** A service with swarm-cronjob's labels has no replicas before its first run. */
function withRun(spec: ServiceSpec): ServiceSpec {
  const Replicas = Number(spec.Labels?.[`${CRONJOB}.replicas`] ?? 1);
  return {
    ...forced(spec),
    ...(isCronjob(spec) && spec.Mode?.Replicated ? { Mode: { Replicated: { Replicas } } } : {}),
  };
}
