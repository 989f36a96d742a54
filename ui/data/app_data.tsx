/** An app's card on the page of all data: its backups, and below them its volumes. */
import { unaccepted, uncoveredText } from "@/src/features/backups/save/uncovered.model.ts";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { backupWords } from "@/src/features/stacks/status/words.model.ts";
import { isOperator, mayDeploy } from "../api.ts";
import type { App } from "../apps.ts";
import { volumesCheckState } from "../backups/check_state.ts";
import { span } from "../format.ts";
import { JobLines } from "../parts/app_facts.tsx";
import { Dot, Facts, Name, Warnings } from "../parts/basics.tsx";
import { store } from "../store.ts";
import type { AppData } from "./by_app.ts";
import { Folds } from "./folds.tsx";

interface Props {
  readonly data: AppData;
  /** Undefined until it is loaded. */
  readonly cluster: ClusterStatus | undefined;
  readonly isOpen: boolean;
}

export function AppDataCard({ data, cluster, isOpen }: Props) {
  const { app: { name, path, jobs }, status, used } = data;
  const lacked = unaccepted(status?.Uncovered ?? []);
  const actions = [
    ["backup", "Back up", mayDeploy(name)],
    ["restore", "Restore", mayDeploy(name)],
    ["schedule", "Schedule", isOperator()],
    ["move", "Move", isOperator() && store.list("node").length > 1],
  ] as const;
  return (
    <section class="card app-data" data-app={name}>
      <div class="page-head">
        <h2>
          <a href={`#/${path}`}>
            <Name of={name} />
          </a>
        </h2>
        <div class="buttons">
          {status && !status.IsClone && actions.map(([page, label, isAllowed]) =>
            isAllowed && (
              <a
                key={page}
                class="button"
                href={`#/${path}/${page}`}
                aria-label={`${label} ${name}`}
              >
                {label}…
              </a>
            )
          )}
        </div>
      </div>
      {status?.IsClone ? <p class="soft">A clone has no backups.</p> : (
        <Facts
          rows={{
            "Last backup": cluster ? <LastBackup app={data.app} cluster={cluster} /> : "…",
            Checked: <Dot {...volumesCheckState(used)} />,
            "Next backup": nextBackup(data),
          }}
        />
      )}
      <Warnings of={[status?.Problem, lacked[0] && `Not in backups: ${uncoveredText(lacked)}`]} />
      <JobLines of={jobs} />
      <Folds of={data} owner={name} isOpen={isOpen || !status} isClone={status?.IsClone} />
    </section>
  );
}

/** In the words of `fleet status`. */
function LastBackup({ app, cluster }: { app: App; cluster: ClusterStatus }) {
  const kind = app.path.split("/")[0];
  const candidates = [
    ...cluster.Apps.filter(({ Kind }) => Kind === kind),
    ...cluster.TakenDownBackups ?? [],
  ];
  const found = candidates.find(({ Name }) => Name === app.name);
  if (!found) return null;
  const { tone, text } = backupWords(found.Backup, Date.parse(cluster.At));
  return <Dot tone={tone} label={text} />;
}

function nextBackup({ app, schedules, lacksSchedule }: AppData): string {
  const times = schedules.flatMap(({ Next }) => Next ? Date.parse(Next) : []);
  if (times.length === 0) return app.services[0] ? "not scheduled" : "none while the app is down";
  const wait = span(Math.max(0, Math.min(...times) - Date.now()));
  return `in ${wait}${lacksSchedule ? ", of some volumes only" : ""}`;
}
