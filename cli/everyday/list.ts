import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { ApiNode, ApiService, ApiTask } from "@/src/client/api_types.ts";
import { ownNodeId } from "@/src/client/nodes.ts";
import { globMatcher, isGlob } from "@/src/base/glob.ts";
import { addListFlags, type ListFlags } from "../list_flags.ts";
import { filtersText } from "@/src/client/query.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import { imageText } from "../render/tasks.ts";
import { ago, shortId, title } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { fullName } from "./short_names.ts";
import { poorHealth } from "@/src/model/tasks/task_health.ts";
import { errorWithRestarts, shownState } from "@/src/model/tasks/task_restarts.ts";
import { portTexts } from "@/src/model/ports/port_texts.ts";
import { sharingOf } from "@/src/model/services/sharing.ts";
import { hideSecretVariables, withoutValue } from "@/src/model/access/hidden_values.ts";
import { show } from "../show.ts";

const SHAPE = {
  headers: {
    ID: "ID",
    Name: "NAME",
    Image: "IMAGE",
    Node: "NODE",
    Address: "ADDRESS",
    Health: "HEALTH",
    State: "STATE",
    Ports: "PORTS",
    Env: "ENV",
    Error: "REASON",
  },
  columns: ["Name", "Image", "Node", "Address", "Health", "State", "Ports"],
  minor: ["Address", "Image"],
} satisfies ListShape;

export const verb = defineVerb({
  define: (command) =>
    addListFlags(command.argument("[pattern]", "Name of the tasks; * and ? are wildcards"))
      .flag("-a, --all", "Include tasks that have ended")
      .flag("-e, --env", "Show each task's environment, secrets masked")
      .flag("-l, --local", "Show tasks of this node only")
      .examples("fleet ps", "fleet ps 'web*'", "fleet ps --local --env", "fleet ps -q db"),
  async run(context, [given], flags) {
    const { client, env } = context;
    const wanted = flags.all ? {} : { "desired-state": ["running", "ready", "complete"] };
    const [tasks, services, nodes, local] = await Promise.all([
      client.get<ApiTask[]>("/tasks", { query: { filters: filtersText(flags.filter, wanted) } }),
      client.get<ApiService[]>("/services"),
      client.get<ApiNode[]>("/nodes"),
      flags.local ? ownNodeId(client) : undefined,
    ]);
    const byService = new Map(services.map((service) => [service.ID, service]));
    const byNode = new Map(nodes.map((node) => [node.ID, node]));
    const full = given && await fullName(context, services, given);
    const pattern = full === given ? given : `${full}.*`;
    const matches = pattern === undefined
      ? () => true
      : globMatcher(isGlob(pattern) ? pattern : `${pattern}*`);
    const rows = tasks.filter((task) => local === undefined || task.NodeID === local)
      .filter((task) => flags.all || !isDone(task))
      .map((task) => rowOf(task, byService, byNode, env.now(), flags))
      .filter(({ Name }) => matches(Name))
      .sort((a, b) => naturalCompare(a.Name, b.Name));
    const columns = [
      ...SHAPE.columns,
      ...(flags.env ? ["Env"] : []),
      ...(rows.some(({ Error }) => Error !== "") ? ["Error"] : []),
    ];
    show(env, renderList({ ...SHAPE, columns }, rows, flags));
  },
});

/**
 * Whether a job's task has finished. The API's desired-state filter still returns finished tasks,
 * because their desired state remains `complete`.
 */
function isDone({ DesiredState, Status }: ApiTask): boolean {
  return DesiredState === "complete" && isTerminal(Status?.State ?? "new");
}

function rowOf(
  task: ApiTask,
  services: ReadonlyMap<string, ApiService>,
  nodes: ReadonlyMap<string, ApiNode>,
  nowMs: number,
  flags: EnvFlags,
) {
  const service = services.get(task.ServiceID ?? "");
  const node = nodes.get(task.NodeID ?? "");
  const nodeName = node?.Spec.Name || node?.Description?.Hostname || "";
  const state = task.Status ? shownState(task.Status) : "";
  const message = task.Status?.Message ?? "";
  const pause = task.Paused ? " (paused)" : "";
  const waits = state === "pending" || task.RestartsAt !== undefined;
  return {
    ID: flags.quiet ? task.ID : shortId(task.ID),
    Name: `${service?.Spec.Name ?? task.ServiceID}.${task.Slot || nodeName || shortId(task.ID)}`,
    Image: imageText(task.Spec?.ContainerSpec?.Image ?? ""),
    Node: nodeName,
    Address: addressOf(task, node),
    Health: healthOf(task, state),
    State: `${title(state)} ${ago(task.Status?.Timestamp, nowMs)}`.trimEnd() + pause,
    Ports: portsOf(task, service),
    Env: variablesOf(task, flags).join(" "),
    Error: (task.Status && errorWithRestarts(task.Status)) || (waits ? message : ""),
  };
}

/** The task's addresses in its networks, or the node's address if the task is in no network. */
function addressOf(task: ApiTask, node: ApiNode | undefined): string {
  const addresses = (task.NetworksAttachments ?? []).flatMap(({ Addresses }) => Addresses ?? [])
    .map((address) => address.replace(/\/\d+$/, ""));
  // A container in the network of another one is not reached at the node's address.
  const hasJoined = sharingOf(task.Spec.ContainerSpec)
    .some(({ key, kind }) => key === "network_mode" && kind !== "mode");
  return addresses.join(",") || (hasJoined ? "" : node?.Status.Addr ?? "");
}

/**
 * Derives the task's health from its state. This works because a task with a health check enters
 * the state "running" only after it has become healthy.
 */
function healthOf(task: ApiTask, state: string): string {
  const poor = task.Status && poorHealth(task.Status);
  if (poor && poor !== "down") return poor;
  const test = task.Spec?.ContainerSpec?.Healthcheck?.Test;
  if (!test || test.length === 0 || test[0] === "NONE") return "-";
  if (state === "running") return "healthy";
  return state === "starting" ? "starting" : "-";
}

function portsOf(task: ApiTask, service: ApiService | undefined): string {
  const host = task.Status?.PortStatus?.Ports ?? [];
  const mesh = (service?.Endpoint?.Ports ?? []).filter(({ PublishMode }) => PublishMode !== "host");
  return portTexts([...host, ...mesh], service?.Spec).join(",");
}

type EnvFlags = ListFlags & { readonly env?: boolean };

/** JSON has every field, so the values need `--env`, or a template that names the field. */
function variablesOf({ Spec }: ApiTask, { env, format = "" }: EnvFlags): string[] {
  const variables = hideSecretVariables(Spec ?? {}).ContainerSpec?.Env ?? [];
  return variables.map(env || format.includes(".Env") ? masked : withoutValue);
}

const SECRET_NAME = /pass|secret|token|key|credential|auth|private/i;

/** `NAME=value`, with the value hidden when the name suggests a secret. */
export function masked(entry: string): string {
  const at = entry.indexOf("=");
  return at > 0 && SECRET_NAME.test(entry.slice(0, at)) ? `${entry.slice(0, at)}=***` : entry;
}
