import type {
  BackupSummary,
  ListedVolume,
  ResultSummary,
  ShownVolume,
} from "@/src/features/volumes/inventory/volume_list.model.ts";
import type { VolumeJob } from "@/src/model/data/volume_backup.ts";
import { lossNote } from "@/src/features/backups/records/model/losses.ts";
import type { Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import { ApiFailure, getJson } from "../api.ts";
import { bytes, dateTime } from "../format.ts";
import { useLoaded, useParameter } from "../hooks.ts";
import { Bar, Dot, Empty, Facts, Failure, Name, Table, WhenLoaded } from "../parts/basics.tsx";
import { CloneApp } from "../pages/clone.tsx";
import { checkState } from "./check_state.ts";
import { BackUp, CancelJob, PlanBackups, Restore } from "./dialogs.tsx";
import { backupsPage, volumePath } from "./paths.ts";
import { SetUp, useRepository } from "./repository.tsx";
import { withCause } from "@/src/base/errors.ts";

const LOOK_EVERY_MS = 1_500;
const SNAPSHOTS = "/api/fleet/repository/snapshots";
const DOES = { backup: "Backing up", restore: "Restoring", check: "Checking a backup" } as const;

type Shown = Partial<ShownVolume> & {
  readonly Data: readonly ListedVolume[];
  readonly Backups?: BackupSummary;
};

/** The backups of one volume or folder. The parameters `do`, `restore` and `clone` name the open dialog. */
export function Backups({ name }: { name: string }) {
  const [asked, ask] = useParameter("do");
  const close = () => ask("");
  const repository = useRepository(asked);
  const loaded = useLoaded(
    asked,
    (signal) =>
      getJson<Shown>(volumePath(name), signal).catch((error): Shown => {
        // A new cluster knows the volume only from the repository.
        if (error instanceof ApiFailure && error.status === 404) return { Data: [] };
        throw error;
      }),
    LOOK_EVERY_MS,
  );
  const isSetUp = repository.kind === "there" && repository.value.URL !== undefined;
  const volume = loaded.kind === "there" ? loaded.value : undefined;
  return (
    <>
      <div class="page-head">
        <h1>
          Backups of <Name of={name} />
        </h1>
        {isSetUp && volume?.ID && (
          <div class="buttons">
            <button type="button" onClick={() => ask("plan")}>Schedule…</button>
            <button
              type="button"
              class="primary"
              disabled={!!volume.Job}
              onClick={() => ask("back-up")}
            >
              Back up now…
            </button>
          </div>
        )}
      </div>
      <WhenLoaded of={loaded}>
        {(shown) => <Status volume={shown} onCancel={() => ask("cancel")} />}
      </WhenLoaded>
      <WhenLoaded of={repository}>
        {() =>
          isSetUp
            ? volume && <Snapshots name={name} newest={volume.LastBackup?.ID} />
            : (
              <Empty title="Backups have no place yet">
                <button type="button" class="primary" onClick={() => ask("set-up")}>
                  Set up backups…
                </button>
              </Empty>
            )}
      </WhenLoaded>
      {asked === "set-up" && !isSetUp && <SetUp onClose={close} />}
      {volume && asked === "plan" && (
        <PlanBackups name={name} plan={volume.BackupPlan} onClose={close} />
      )}
      {volume && asked === "back-up" && <BackUp name={name} data={volume.Data} onClose={close} />}
      {asked === "cancel" && (
        <CancelJob name={name} kind={volume?.Job?.Kind ?? "work"} onClose={close} />
      )}
    </>
  );
}

function Status({ volume, onCancel }: { volume: Shown; onCancel: () => void }) {
  const { Job, Data: [data] } = volume;
  const { Schedule, Kept, LastBackup, LastRestore } = volume.Backups ?? {};
  return (
    <section class="card" aria-live="polite">
      <Facts
        rows={{
          Schedule,
          Kept,
          "Last backup": LastBackup && <Result of={LastBackup} />,
          "Last restore": LastRestore && <Result of={LastRestore} />,
        }}
      />
      {data?.BackupProblem && !LastBackup?.Problem && <Failure message={data.BackupProblem} />}
      {Job && <Progress job={Job} />}
      {Job && !Job.Replacing && <button type="button" onClick={onCancel}>Stop…</button>}
    </section>
  );
}

function Result({ of: { At, Problem, Bytes, Together, Note } }: { of: ResultSummary }) {
  const time = dateTime(Date.parse(At));
  if (Problem !== undefined) return <span class="wrong">{time}, failed: {Problem}</span>;
  const facts = [time, "complete", Together, Bytes !== undefined && bytes(Bytes)];
  return <>{facts.filter(Boolean).join(", ")} {Note && <span class="wrong">{Note}</span>}</>;
}

function Progress({ job: { Kind, Phase, Problem, Bytes = 0 } }: { job: VolumeJob }) {
  if (Problem !== undefined) {
    return (
      <Failure
        message={withCause(
          "The restore is stuck, so its tasks stay stopped while fleet keeps trying",
          Problem,
        )}
      />
    );
  }
  const more = { wait: ": waits for its turn", run: "", stop: ": its tasks are stopped" }[Phase];
  return (
    <p>
      <Bar value={Bytes} of={0} tone="busy" label={DOES[Kind] + more} />
    </p>
  );
}

/** Reading the repository is slow, so the list loads again only after the backup `newest`. */
function Snapshots({ name, newest }: { name: string; newest: string | undefined }) {
  const [chosen, choose] = useParameter("restore");
  const [clonedId, clone] = useParameter("clone");
  const path = `${SNAPSHOTS}?volume=${encodeURIComponent(name)}`;
  const loaded = useLoaded(newest, (signal) => getJson<Snapshot[]>(path, signal));
  const cloned = loaded.kind === "there" && loaded.value.find(({ ID }) => ID === clonedId);
  return (
    <>
      <WhenLoaded of={loaded}>
        {(all) =>
          all.length === 0
            ? <Empty title="No backups yet">Make the first one now, and set a schedule.</Empty>
            : (
              <Table
                caption="Backups"
                head={["Made", "From", "Together with", "Size", "Checked", ""]}
              >
                {all.map(({ ID, Time, Node, Slots = [], With, Bytes, Foreign, ...rest }) => (
                  <tr key={ID}>
                    <td>
                      {dateTime(Date.parse(Time))}
                      {lossNote(rest) && (
                        <div class={rest.Lost || rest.Missing ? "wrong" : "soft"}>
                          {lossNote(rest)}
                        </div>
                      )}
                    </td>
                    <td>
                      {[...Slots, Node, Foreign && "another cluster"].filter(Boolean).join(", ")}
                    </td>
                    <td>{With?.join(", ")}</td>
                    <td>{Bytes !== undefined && bytes(Bytes)}</td>
                    <td>
                      <Dot {...checkState([rest])} />
                    </td>
                    <td class="actions">
                      <button
                        type="button"
                        onClick={() =>
                          choose(ID)}
                      >
                        Restore… <span class="hidden-text">{ID}</span>
                      </button>
                      {rest.Stack && (
                        <button
                          type="button"
                          onClick={() => clone(ID)}
                        >
                          Clone… <span class="hidden-text">{ID}</span>
                        </button>
                      )}
                    </td>
                  </tr>
                ))}
              </Table>
            )}
      </WhenLoaded>
      {chosen && <Restore name={name} snapshot={chosen} onClose={() => choose("")} />}
      {cloned && (
        <CloneApp
          source={cloned.Stack!}
          backup={cloned.Moment}
          onClose={() => clone("")}
        />
      )}
    </>
  );
}

/** All data in the repository, also the data that no node has any more. */
export function AllBackups() {
  const loaded = useLoaded("all", (signal) => getJson<Snapshot[]>(SNAPSHOTS, signal));
  return (
    <>
      <div class="page-head">
        <h1>All backups</h1>
      </div>
      <WhenLoaded of={loaded}>
        {(all) =>
          all.length === 0
            ? (
              <Empty title="No backups yet">
                Choose Back up beside an <a href="#/volumes">app</a>.
              </Empty>
            )
            : (
              <Table caption="All backups" head={["Volume", "Backups", "Newest"]}>
                {[...Map.groupBy(all, (one) => one.Volume)].map(([name, own]) => (
                  <tr key={name}>
                    <td>
                      <a href={backupsPage(name)}>
                        <Name of={name} />
                      </a>
                    </td>
                    <td>{own.length}</td>
                    <td>{dateTime(Math.max(...own.map(({ Time }) => Date.parse(Time))))}</td>
                  </tr>
                ))}
              </Table>
            )}
      </WhenLoaded>
    </>
  );
}
