import { useLayoutEffect, useMemo } from "preact/hooks";
import type { NodeRow, TaskRow } from "@/src/api/ui/rows.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { getJson } from "../api.ts";
import { useLoaded, useParameter, useStore } from "../hooks.ts";
import { Empty } from "../parts/basics.tsx";
import { drawSome } from "../parts/later.ts";
import { NodeColumn } from "../parts/node_column.tsx";
import type { Store } from "../store.ts";

/** Above this number of tasks, each task is drawn as a small box without text. */
const MANY_TASKS = 400;
/** Until the browser reports which nodes are in view, tasks are drawn for only this many nodes. */
const FIRST_NODES = 16;

const NOWHERE: NodeRow = {
  id: "",
  v: 0,
  name: "no machine yet",
  addr: "",
  role: "worker",
  availability: "active",
  state: "",
  message: "",
  labels: {},
  cpus: 0,
  memory: 0,
  os: "",
  engine: "",
  engineLabels: {},
  certificate: 0,
  overlayProblem: "",
  mesh: "",
  problems: [],
  created: 0,
};

/** Whether to show a task: either it is meant to run, or it has not stopped yet. */
function isShown(task: TaskRow): boolean {
  if (task.desired === "running" || task.desired === "ready" || task.desired === "complete") {
    return true;
  }
  return ["starting", "running", "preparing"].includes(task.state);
}

interface Filter {
  readonly tasks: (task: TaskRow) => boolean;
  readonly nodes: (node: NodeRow) => boolean;
}

/**
 * Parses a filter: `web` matches part of a service's or node's name; `app:shop`, `machine:h1`,
 * `service:web` and `state:failed` match one field; `label:zone=a` matches labels of nodes and
 * services.
 */
function makeFilter(text: string, store: Store, labels: ServiceLabels): Filter {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const has = (value: string, part: string) => value.toLowerCase().includes(part);
  const hasLabel = (labels: Readonly<Record<string, string>>, part: string) =>
    Object.entries(labels).some(([key, value]) => has(`${key}=${value}`, part));
  const ofTask = (task: TaskRow, word: string): boolean => {
    const [, key, value] = /^(\w+):(.*)$/.exec(word) ?? [];
    const service = store.tables.service.get(task.service);
    const node = store.tables.node.get(task.node);
    if (key === "service") return has(task.serviceName, value!);
    if (key === "app") return has(service?.stack ?? "", value!);
    if (key === "machine") return has(node?.name ?? "", value!);
    if (key === "state") return has(task.state, value!);
    if (key === "label") {
      const ofService = labels.get(task.service) ?? service?.labels;
      return hasLabel(ofService ?? {}, value!) || hasLabel(node?.labels ?? {}, value!);
    }
    return has(task.serviceName, word) || has(node?.name ?? "", word);
  };
  const ofNode = (node: NodeRow): boolean =>
    words.every((word) => has(node.name, /^machine:(.*)/.exec(word)?.[1] ?? ""));
  return {
    tasks: (task) => isShown(task) && words.every((word) => ofTask(task, word)),
    nodes: ofNode,
  };
}

/** By the service's id. */
type ServiceLabels = ReadonlyMap<string, ServiceSpec["Labels"]>;
const NO_LABELS: ServiceLabels = new Map();

/** All sessions share the feed, so only the API has the values of labels. */
function useServiceLabels(store: Store, isNeeded: boolean): ServiceLabels {
  const versions = isNeeded ? store.list("service").map(({ spec }) => spec).join() : "";
  const loaded = useLoaded<ServiceLabels>(`${isNeeded} ${versions}`, async (signal) => {
    if (!isNeeded) return NO_LABELS;
    const services = await getJson<{ ID: string; Spec: ServiceSpec }[]>("/api/services", signal);
    return new Map(services.map(({ ID, Spec }) => [ID, Spec.Labels]));
  });
  return loaded.kind === "there" ? loaded.value : NO_LABELS;
}

export function Topology() {
  const store = useStore();
  const [text, setText] = useParameter("filter");
  const labels = useServiceLabels(store, /\blabel:/i.test(text));
  const filter = useMemo(() => makeFilter(text, store, labels), [text, labels]);
  const nodes = store.list("node").filter(filter.nodes);
  const small = store.tables.task.size > MANY_TASKS;
  const members = new Map(store.cluster?.managers.map((m) => [m.node, m.reachable]));
  const homeless = store.tasksByNode.get("") ?? NO_TASKS;
  // On each render, also redraw a few of the off-screen nodes whose redraw was deferred.
  useLayoutEffect(drawSome);
  return (
    <>
      <div class="page-head">
        <h1>Topology</h1>
        <label class="search">
          <span class="hidden-text">Filter</span>
          <input
            type="search"
            value={text}
            placeholder="Filter: web, app:shop, machine:h1, state:failed, label:zone=a"
            onInput={(event) => setText(event.currentTarget.value)}
          />
        </label>
      </div>
      {nodes.length === 0
        ? (
          <Empty title={text ? "No machine matches" : "No machines yet"}>
            Change the filter to see more.
          </Empty>
        )
        : (
          <div class="columns">
            {homeless.some(isShown) && (
              <NodeColumn
                node={NOWHERE}
                tasks={homeless}
                isShown={filter.tasks}
                small={small}
                first
                leader={false}
                reachable={undefined}
                silent={false}
              />
            )}
            {nodes.map((node, i) => (
              <NodeColumn
                key={node.id}
                node={node}
                tasks={store.tasksByNode.get(node.id) ?? NO_TASKS}
                isShown={filter.tasks}
                small={small}
                first={i < FIRST_NODES}
                leader={store.cluster?.leader === node.id}
                reachable={members.get(node.id)}
                silent={store.cluster?.silent.includes(node.id) ?? false}
              />
            ))}
          </div>
        )}
    </>
  );
}

const NO_TASKS: readonly TaskRow[] = [];
