import { getJson, isLimited, isOperator } from "../api.ts";
import { ago, bytes, counted, cpus } from "../format.ts";
import type { Loaded } from "../loading.ts";
import { backTo, showPage, useLoaded, useStore } from "../hooks.ts";
import type { NodeRow } from "@/src/api/ui/rows.ts";
import { Bar, Dot, Empty, Facts, Labels, Title } from "../parts/basics.tsx";
import { DayCharts } from "../parts/day_charts.tsx";
import { TaskTable } from "../parts/task_table.tsx";
import { DiskUse } from "../parts/usage.tsx";
import { Problems } from "../parts/attention.tsx";
import { useProblems } from "../problems.ts";
import { nodeState } from "../states.ts";
import { reserved } from "../task_counts.ts";
import { NODE_ACTIONS, type NodeAction, NodeChange } from "./node_changes.tsx";
import { daysLeft } from "./nodes.tsx";
import { causeSuffix } from "@/src/base/errors.ts";

/** A node's own health report. */
interface Health {
  readonly Version: string;
  readonly KernelVersion: string;
  readonly Engine: {
    readonly OperatingSystem?: string;
    readonly StorageDriver?: string;
    readonly Cgroups?: string;
    readonly Problem: string;
  };
  readonly Disks: readonly {
    readonly path: string;
    readonly free: number;
    readonly total: number;
  }[];
  readonly Networks?: { readonly Drift: number; readonly Audits: number };
}
const HEALTH_PERIOD_MS = 10_000;

/**
 * The resources that a node's tasks use, as its engine measures them: `cpus` in billionths of a
 * CPU, and `memory` in bytes. `tasks` is the number of running tasks, and `asked` is how many of
 * them were measured.
 */
interface Usage {
  readonly tasks: number;
  readonly asked: number;
  readonly cpus: number;
  readonly memory?: number;
}
const USAGE_PERIOD_MS = 5_000;

/** Shows a node's page. The `asked` prop is the name of the action whose dialog is open. */
export function Node({ id, asked }: { id: string; asked: string }) {
  const store = useStore();
  const node = store.tables.node.get(id);
  const action = isOperator() ? NODE_ACTIONS.find((name) => name === asked) : undefined;
  const problems = useProblems().filter(({ Page }) => Page === `#/node/${id}`);
  const usage = useLoaded(
    id,
    (signal) => getJson<Usage>(`/live/usage/${id}`, signal),
    USAGE_PERIOD_MS,
  );
  const health = useLoaded(
    id,
    async (signal) =>
      isLimited() ? undefined : await getJson<Health>(`/api/fleet/nodes/${id}/health`, signal),
    HEALTH_PERIOD_MS,
  );
  if (!node) {
    return (
      <Empty title="No such machine">
        It may have been removed. <a href="#/nodes">All machines</a>
      </Empty>
    );
  }
  const tasks = store.tasksByNode.get(id) ?? [];
  const used = reserved(tasks, node.state);
  const state = nodeState(node, store.cluster?.silent.includes(id));
  const days = daysLeft(node);
  return (
    <>
      <div class="page-head">
        <Title name={node.name} state={state} above={["#/nodes", "Machines"]} />
        {isOperator() && (
          <div class="buttons">
            {node.availability !== "drain" && <Ask id={id} action="drain">Drain…</Ask>}
            {node.availability !== "active" && <Ask id={id} action="activate">Activate…</Ask>}
            {node.role === "worker"
              ? <Ask id={id} action="promote">Promote…</Ask>
              : <Ask id={id} action="demote">Demote…</Ask>}
            <Ask id={id} action="labels">Labels…</Ask>
            <Ask id={id} action="remove">Remove…</Ask>
          </div>
        )}
      </div>
      <Problems of={problems} />
      <div class="cards">
        <Resources node={node} used={used} usage={usage} />
        <section class="card">
          <h2>Facts</h2>
          <Facts
            rows={{
              "State": (
                <Dot
                  tone={state.tone}
                  label={state.label + causeSuffix(node.message)}
                />
              ),
              "Availability": node.availability,
              "Role": roleText(node, store.cluster),
              "Address": <code>{node.addr}</code>,
              ...machineFacts(node, health),
              "Overlay networks":
                [node.overlayProblem, ...node.problems].filter(Boolean).join("; ") ||
                (state.tone === "bad" ? "not known" : "ready"),
              "Routing mesh": node.mesh || "none yet",
              "Network rules": driftOf(health),
              "Certificate": days === undefined
                ? "not known"
                : days < 0
                ? "expired"
                : `${days} days left`,
              "Labels": <Labels of={node.labels} />,
              "Engine's labels": <Labels of={node.engineLabels} />,
              "Joined": `${ago(node.created)} ago`,
            }}
          />
        </section>
      </div>
      {!isLimited() && (
        <DiskUse pick={({ Nodes }) => Nodes.find(({ Node }) => Node === node.name)?.Sizes} />
      )}
      <DayCharts of="node" id={id} />
      <section class="card">
        <h2>Tasks</h2>
        <TaskTable tasks={tasks} caption={`Tasks on ${node.name}`} withNode={false} />
      </section>
      {action && (
        <NodeChange
          key={action}
          action={action}
          node={node}
          running={used.running}
          onClose={() => backTo(`#/node/${id}`)}
        />
      )}
    </>
  );
}

function Resources(
  { node, used, usage }: { node: NodeRow; used: ReturnType<typeof reserved>; usage: Loaded<Usage> },
) {
  const tasksWord = isLimited() ? "your tasks" : "tasks";
  return (
    <section class="card">
      <h2>Resources</h2>
      <h3>Reserved by {tasksWord}</h3>
      <Bar
        value={used.cpus}
        of={node.cpus}
        label={`${cpus(used.cpus)} of ${cpus(node.cpus)}`}
      />
      <Bar
        value={used.memory}
        of={node.memory}
        label={`${bytes(used.memory)} of ${bytes(node.memory)}`}
      />
      <h3>Used by {tasksWord}</h3>
      {usage.kind === "there"
        ? (
          <>
            <Bar
              value={usage.value.cpus}
              of={node.cpus}
              label={`${cpus(usage.value.cpus)} of ${cpus(node.cpus)}`}
            />
            {usage.value.memory === undefined
              ? <p class="soft">Memory: unknown. Run fleet doctor to see how to turn it on.</p>
              : (
                <Bar
                  value={usage.value.memory}
                  of={node.memory}
                  label={`${bytes(usage.value.memory)} of ${bytes(node.memory)}`}
                />
              )}
            {usage.value.asked < usage.value.tasks && (
              <p class="soft">
                {usage.value.asked} of its {usage.value.tasks} tasks were measured.
              </p>
            )}
          </>
        )
        : (
          <p class="soft">
            {usage.kind === "failed" ? "the machine does not answer" : "being measured…"}
          </p>
        )}
    </section>
  );
}

function roleText(node: NodeRow, cluster: ReturnType<typeof useStore>["cluster"]): string {
  const member = cluster?.managers.find((manager) => manager.node === node.id);
  if (!member) return node.role;
  if (cluster?.leader === node.id) return "manager, the leader";
  return member.reachable ? "manager, reachable" : "manager, unreachable";
}

/** A button that opens the dialog for an action. */
function Ask({ id, action, children }: { id: string; action: NodeAction; children: string }) {
  return (
    <button type="button" onClick={() => showPage(`#/node/${id}/${action}`)}>{children}</button>
  );
}

/**
 * Facts about the machine, mostly from the node's health report. Dashes are shown until the report
 * arrives, to avoid layout shift.
 */
function machineFacts(node: NodeRow, health: Loaded<Health | undefined>) {
  const said = health.kind === "there" ? health.value : undefined;
  const [disk] = said?.Disks ?? [];
  const or = (text: string | undefined) =>
    text || (health.kind === "failed" ? "the machine does not answer" : "–");
  const engine = [
    said?.Engine.StorageDriver,
    said?.Engine.Cgroups,
  ];
  return {
    "Platform": [node.os, said?.Engine.OperatingSystem].filter(Boolean).join(", "),
    "Kernel": or(said?.KernelVersion),
    "Docker Engine": said?.Engine.Problem ||
      [node.engine, ...engine].filter(Boolean).join(", "),
    "fleet": or(said?.Version),
    "Disk": or(disk && `${bytes(disk.free)} of ${bytes(disk.total)} free`),
  };
}

function driftOf(health: Loaded<Health | undefined>): string {
  if (health.kind === "failed") return "the machine does not answer";
  if (health.kind === "loading" || !health.value) return "–";
  const { Drift = 0, Audits = 0 } = health.value.Networks ?? {};
  return `${counted(Drift, "repair")} in ${counted(Audits, "check")}`;
}
