import { getJson, isOperator } from "../api.ts";
import { listApps } from "../apps.ts";
import { AllBackups, Backups } from "../backups/backups.tsx";
import { Restore } from "../backups/dialogs.tsx";
import { backupsPage, DATA_PAGE } from "../backups/paths.ts";
import { Recover } from "../backups/recover.tsx";
import { BackupPlace } from "../backups/repository.tsx";
import { AppDataCard } from "../data/app_data.tsx";
import { type ClusterData, dataByApp, schedulesText } from "../data/by_app.ts";
import { Folds } from "../data/folds.tsx";
import { Copies, Move, Remove } from "../data/volume_changes.tsx";
import { inLocalTime } from "../format.ts";
import { backTo, showPage, useLoaded } from "../hooks.ts";
import { useJobs } from "../jobs.ts";
import type { Loaded } from "../loading.ts";
import { useStatus } from "../parts/app_status.tsx";
import { Problems } from "../parts/attention.tsx";
import { Empty, Failure, WhenLoaded } from "../parts/basics.tsx";
import { useProblemList, useProblems } from "../problems.ts";
import { useStacks } from "../stack_rows.ts";
import { store } from "../store.ts";
import { KEPT_ID } from "@/src/features/volumes/kept/kept_tree.model.ts";

const LOOK_EVERY_MS = 5_000;

type Measured = Pick<ClusterData, "Volumes" | "Kept"> & { readonly Problems: readonly string[] };

const close = () => backTo(DATA_PAGE);

interface Props {
  /** A page (`backups`, `saved`) or a dialog (`move`, `copies`, `remove`, `back`, `recover`). */
  readonly asked: string;
  readonly node: string;
  readonly name: string;
}

/** The volumes of services on all nodes, and their backups. */
export function Volumes(props: Props) {
  const { asked, name } = props;
  if (asked === "backups" && isOperator()) return <Backups key={name} name={name} />;
  return asked === "saved" && isOperator() ? <AllBackups /> : <Overview {...props} />;
}

/** The manager answers these at once. Only the nodes know sizes and most kept trees. */
async function loadStored(signal: AbortSignal): Promise<ClusterData & Measured> {
  const [listed, statuses, schedules] = await Promise.all([
    getJson<Measured>("/api/fleet/volumes?brief=1", signal),
    getJson<ClusterData["statuses"]>("/api/fleet/stack-data", signal),
    getJson<ClusterData["schedules"]>("/api/fleet/backup-schedules", signal),
  ]);
  return { ...listed, statuses, schedules };
}

function Overview(props: Props) {
  const { asked, node, name } = props;
  const stored = useLoaded("", loadStored, LOOK_EVERY_MS);
  const measured: Loaded<Measured> = useLoaded(
    "",
    (signal) => getJson("/api/fleet/volumes", signal),
    LOOK_EVERY_MS,
  );
  return (
    <>
      <div class="page-head">
        <h1>Backups and volumes</h1>
        {measured.kind === "loading" && <span class="soft loading">Asking the machines…</span>}
      </div>
      {measured.kind === "failed" && stored.kind === "there" && (
        <Failure message={measured.message} />
      )}
      <WhenLoaded of={stored}>
        {(data) => (
          <ByApp {...props} data={{ ...data, ...measured.kind === "there" && measured.value }} />
        )}
      </WhenLoaded>
      {isOperator() && asked === "recover" && <Recover id={`${node}/${name}`} onClose={close} />}
      {isOperator() && asked === "back" && (
        <Restore
          name={name}
          on={node}
          onClose={() => location.hash.startsWith(`${DATA_PAGE}/back/`) && close()}
          onStart={() => showPage(backupsPage(KEPT_ID.exec(name)?.[1] ?? name))}
        />
      )}
    </>
  );
}

function ByApp({ data, asked, node, name }: Props & { data: ClusterData & Measured }) {
  const problems = useProblems();
  const cluster = useStatus();
  const apps = listApps(store, useStacks(), useProblemList(), data.Volumes, useJobs());
  const { ofApps, rest } = dataByApp(apps, data);
  // Each app's card names the data that its backups lack.
  const ofBackups = problems.filter(({ Kind }) =>
    Kind.startsWith("backup-") && Kind !== "backup-uncovered"
  );
  const remarks = ofBackups.filter(({ Severity }) => Severity === "notice")
    .map(({ Subject, Sentence }) => `${Subject}: ${Sentence}`);
  const hasRest = rest.unused.length + rest.kept.length > 0;
  const chosen = isOperator() &&
    data.Volumes.find((row) => row.NodeID === node && row.Name === name);
  return (
    <>
      <Problems of={ofBackups} />
      {isOperator() && <BackupPlace schedules={schedulesText(ofApps)} />}
      {[...remarks, ...data.Problems].map((text) => (
        <p class="banner" key={text}>{inLocalTime(text)}</p>
      ))}
      {ofApps.map((one) => (
        <AppDataCard key={one.app.path} data={one} cluster={cluster} isOpen={ofApps.length === 1} />
      ))}
      {hasRest && (
        <section class="card app-data" data-rest>
          <h2>Data of no app</h2>
          <Folds of={rest} owner="no app" isOpen={ofApps.length === 0} />
        </section>
      )}
      {ofApps.length === 0 && !hasRest && (
        <Empty title="No data yet">
          Deploy an <a href="#/stacks">app</a> with a volume, and its data appears here.
        </Empty>
      )}
      {chosen && asked === "move" && <Move volume={chosen} all={data.Volumes} />}
      {chosen && asked === "copies" && <Copies volume={chosen} />}
      {chosen && asked === "remove" && <Remove volume={chosen} />}
    </>
  );
}
