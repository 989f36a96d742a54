import { getJson, mayDeploy, mayMaintain } from "../api.ts";
import { answeringNodes } from "../apps.ts";
import { ago, bytes, cpus, shortId } from "../format.ts";
import { backTo, showPage, useLoaded, useStore } from "../hooks.ts";
import { Bar, Empty, Facts, Labels, Title, WhenLoaded } from "../parts/basics.tsx";
import { Chart } from "../parts/chart.tsx";
import { DayCharts } from "../parts/day_charts.tsx";
import { TaskTable } from "../parts/task_table.tsx";
import { NewerImage } from "../parts/updates.tsx";
import { useUsage } from "../parts/usage.tsx";
import { hiddenSpec, useValuesShown } from "../parts/values.tsx";
import { store } from "../store.ts";
import { statusFacts, useStatus } from "../parts/app_status.tsx";
import { Addresses } from "../parts/app_facts.tsx";
import { Problems } from "../parts/attention.tsx";
import { useProblems } from "../problems.ts";
import { jobsOf, useJobs } from "../jobs.ts";
import { isAbout, serviceState } from "../states.ts";
import { RecentHistory } from "./history.tsx";
import { LastLines } from "./logs.tsx";
import {
  type FullService,
  SERVICE_ACTIONS,
  type ServiceAction,
  ServiceChange,
} from "./service_changes.tsx";
import { Running, UpdateWord } from "./services.tsx";
import type { ServiceRow, TaskRow } from "@/src/api/ui/rows.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { whySpared } from "../stack_upkeep.ts";

/**
 * The actions that the `maintainer` role may perform. All other actions need the `deployer` role.
 */
const UPKEEP: ReadonlySet<ServiceAction> = new Set<ServiceAction>([
  ...["scale", "restart", "rollback", "stop", "start"] as const,
]);

/** A service's page. `asked` names the action whose dialog is open. */
export function Service({ id, asked }: { id: string; asked: string }) {
  const live = useStore();
  const service = live.tables.service.get(id);
  const may = (action: ServiceAction) =>
    (UPKEEP.has(action) ? mayMaintain : mayDeploy)(service?.stack ?? "");
  const action = SERVICE_ACTIONS.find((name) => name === asked && may(name));
  const full = useLoaded(
    `${id} ${service?.v}`,
    (signal) => getJson<FullService>(`/api/services/${id}`, signal),
  );
  const tasks = live.tasksByService.get(id) ?? [];
  const problems = useProblems().filter((problem) => isAbout(problem, { id }));
  const jobs = useJobs();
  const usage = useUsage();
  const status = useStatus();
  const history = useHistory(id);
  if (!service) {
    return (
      <Empty title="No such service">
        It may have been removed. <a href="#/services">All services</a>
      </Empty>
    );
  }
  const { running, wanted } = live.count(id);
  const state = serviceState(service, live.count(id), problems, jobsOf(jobs, service.stack));
  const app = status?.Apps.find(({ Kind, Name }) => Kind === "service" && Name === service.name);
  return (
    <>
      <div class="page-head">
        <Title
          name={service.name}
          state={state}
          above={service.stack
            ? [`#/stack/${service.stack}`, service.stack]
            : ["#/services", "Services"]}
        />
        {may("restart") && <Buttons service={service} may={may} />}
      </div>
      <Problems of={problems} />
      <div class="cards">
        <section class="card">
          <h2>State</h2>
          <NewerImage service={service} />
          <Facts
            rows={{
              "Tasks": (
                <Running running={running} wanted={wanted} tone={state.tone} more=" running" />
              ),
              "Image": <code>{service.image}</code>,
              "Addresses": <Addresses of={[service]} />,
              "Changed": `${ago(service.updated)} ago`,
              ...(app && statusFacts({ app, cluster: status! }, true)),
            }}
          />
          <UpdateProgress service={service} />
        </section>
        <UsageFacts service={service} usage={usage} />
      </div>
      <section class="card">
        <div class="page-head">
          <h2>Logs</h2>
          <a class="button" href={`#/logs/service/${id}`}>Logs of all tasks</a>
        </div>
        <LastLines service={id} tasks={tasks} />
      </section>
      <RecentHistory app={service.name} />
      <section class="card">
        <h2>Tasks</h2>
        <TaskTable tasks={tasks} caption={`Tasks of ${service.name}, newest first in each slot`} />
      </section>
      <DayCharts of="service" id={id} />
      <div class="cards">
        <PublishedPorts service={service} tasks={tasks} />
        <section class="card">
          <h2>Environment and mounts</h2>
          <WhenLoaded of={full} rows={3}>
            {({ Spec }) => <Container key={id} spec={Spec} />}
          </WhenLoaded>
        </section>
      </div>
      <div class="cards">
        <SpecFacts service={service} />
        <Replicas service={service} history={history} />
      </div>
      {action && full.kind === "there" && (
        <ServiceChange
          key={action}
          action={action}
          service={service}
          full={full.value}
          running={running}
          onClose={() => backTo(`#/service/${id}`)}
        />
      )}
    </>
  );
}

function Buttons({ service, may }: { service: ServiceRow; may(action: ServiceAction): boolean }) {
  const { id } = service;
  return (
    <div class="buttons">
      {may("change") && <Ask id={id} action="change">Change…</Ask>}
      {service.mode === "replicated" && <Ask id={id} action="scale">Scale…</Ask>}
      <Ask id={id} action="restart">Restart…</Ask>
      <Ask id={id} action="rollback" disabled={!service.canRollBack}>Roll back…</Ask>
      {(service.mode === "global" || service.scheduled
        ? !service.stopped
        : service.mode === "replicated" && service.replicas > 0) && (
        <Ask id={id} action="stop">Stop…</Ask>
      )}
      {!whySpared("start", service, store.count(service.id), true) && (
        <Ask id={id} action="start">Start…</Ask>
      )}
      {may("remove") && <Ask id={id} action="remove">Remove…</Ask>}
    </div>
  );
}

function UsageFacts(
  { service, usage }: { service: ServiceRow; usage: ReturnType<typeof useUsage> },
) {
  return (
    <section class="card">
      <h2>Usage</h2>
      <Facts
        rows={{
          ...usage([service]),
          "Reserved": service.cpus + service.memory === 0
            ? "nothing"
            : `${cpus(service.cpus)}, ${bytes(service.memory)} for each task`,
        }}
      />
    </section>
  );
}

function PublishedPorts({ service, tasks }: { service: ServiceRow; tasks: readonly TaskRow[] }) {
  const needsTask = (i: number): boolean =>
    Boolean(service.published[i]?.local || service.hostPorts?.includes(service.ports[i]!));
  return (
    <section class="card">
      <h2>Published ports</h2>
      {service.ports.length === 0
        ? <p class="soft">none</p>
        : service.ports.map((port, i) => (
          <div key={port}>
            <p>
              <code>{port}</code>
            </p>
            <p class="soft">
              {needsTask(i) ? "answered where a task runs: " : "answered by: "}
              {answeringNodes(store.list("node"), tasks, needsTask(i)).join(", ") ||
                "no machine"}
            </p>
          </div>
        ))}
    </section>
  );
}

function SpecFacts({ service }: { service: ServiceRow }) {
  return (
    <section class="card">
      <h2>Spec</h2>
      <Facts
        rows={{
          "Mode": service.mode,
          "Networks": names("network", service.networks),
          "Secrets": names("secret", service.secrets),
          "Configs": names("config", service.configs),
          "Version": String(service.v),
        }}
      />
    </section>
  );
}

function Replicas(
  { service, history }: { service: ServiceRow; history: readonly Point[] | undefined },
) {
  const points = history ?? [];
  const { running, wanted } = store.count(service.id);
  return (
    <section class="card replicas">
      <h2>Replicas</h2>
      <Chart
        times={points.map(([time]) => time)}
        lines={[points.map(([, has]) => has), points.map(([, , wants]) => wants)]}
        counting="whole"
        loading={history === undefined}
        label={`Tasks of ${service.name} over time: ${running} run, ${wanted} are wanted`}
      />
    </section>
  );
}

/** A button that opens the dialog for an action. */
function Ask(
  { id, action, disabled = false, children }: {
    id: string;
    action: ServiceAction;
    disabled?: boolean;
    children: string;
  },
) {
  return (
    <button
      type="button"
      disabled={disabled}
      onClick={() => showPage(`#/service/${id}/${action}`)}
    >
      {children}
    </button>
  );
}

/** A point in the history of replicas: `[seconds since 1970, running, desired]`. */
type Point = readonly [number, number, number];

/**
 * The history of the service's replica counts, up to now. It is reloaded whenever the running or
 * desired count changes. Undefined until the first response arrives.
 */
function useHistory(id: string): readonly Point[] | undefined {
  const { running, wanted } = store.count(id);
  const loaded = useLoaded(
    `${id} ${running} ${wanted}`,
    (signal) => getJson<Point[]>(`/live/history/${id}`, signal),
  );
  if (loaded.kind === "loading") return undefined;
  const points = loaded.kind === "there" ? loaded.value : [];
  const last = points.at(-1);
  if (!last) return points;
  // Extend the line to the current time.
  return [...points, [Date.now() / 1000, last[1], last[2]]];
}

function names(table: "network" | "secret" | "config", ids: readonly string[]): string {
  return ids.map((id) => store.tables[table].get(id)?.name ?? shortId(id)).join(", ");
}

function UpdateProgress({ service }: { service: ServiceRow }) {
  if (service.update === "") return null;
  const tasks = store.tasksByService.get(service.id) ?? [];
  const current = tasks.filter((task) => task.desired === "running" || task.desired === "ready");
  const updated = current.filter((task) =>
    task.spec === service.spec && task.state === "running" &&
    store.tables.node.get(task.node)?.state !== "down"
  );
  const { wanted } = store.count(service.id);
  return (
    <div class="update">
      <h3>
        Update <UpdateWord state={service.update} />
      </h3>
      {!service.update.endsWith("completed") && (
        <Bar
          value={updated.length}
          of={wanted}
          label={`${updated.length} of ${wanted} tasks have the newest settings`}
          tone={service.update.endsWith("paused") ? "bad" : "busy"}
        />
      )}
      {service.updateMessage && <p class="soft">{service.updateMessage}</p>}
    </div>
  );
}

function Container({ spec }: { spec: ServiceSpec }) {
  const { isShown, button } = useValuesShown(spec);
  const shown = isShown ? spec : hiddenSpec(spec);
  const container = shown.TaskTemplate?.ContainerSpec;
  const command = [...container?.Command ?? [], ...container?.Args ?? []].join(" ");
  const mounts = container?.Mounts ?? [];
  return (
    <>
      <Facts
        rows={{
          "Command": command ? <code>{command}</code> : "the image's default",
          "Environment": container?.Env?.length
            ? (
              <ul class="plain">
                {container.Env.map((line, i) => (
                  <li key={i}>
                    <code>{line}</code>
                  </li>
                ))}
              </ul>
            )
            : "",
          "Labels": <Labels of={shown.Labels ?? {}} />,
          "Mounts": mounts.length > 0
            ? (
              <ul class="plain">
                {mounts.map((mount) => (
                  <li key={mount.Target}>
                    <code>{mount.Source ?? mount.Type} → {mount.Target}</code>
                    {mount.ReadOnly ? " (read-only)" : ""}
                  </li>
                ))}
              </ul>
            )
            : "",
          "Constraints": (spec.TaskTemplate?.Placement?.Constraints ?? []).join(", "),
        }}
      />
      {button}
    </>
  );
}
