import { progressOf } from "@/src/model/images/pull_progress.ts";
import type { ApiTask } from "@/src/client/api_types.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { type ListShape, renderList } from "./list.ts";
import { naturalCompare } from "./natural_sort.ts";
import { ago, ellipsis, shortId, title } from "./text.ts";
import { errorWithRestarts, shownState } from "@/src/model/tasks/task_restarts.ts";
import { portTexts } from "@/src/model/ports/port_texts.ts";
import type { Output } from "./table.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

const TASK_LIST: ListShape = {
  headers: {
    ID: "ID",
    Name: "NAME",
    Image: "IMAGE",
    Node: "NODE",
    DesiredState: "DESIRED STATE",
    CurrentState: "CURRENT STATE",
    Error: "ERROR",
    Ports: "PORTS",
  },
  minor: ["ID", "Image"],
};

/** Error messages longer than this are truncated, unless `--no-trunc` is set. */
const MAX_ERROR = 30;

/** Names of services and nodes by id; an unknown id is returned unchanged. */
export interface Names {
  service(id: string): string;
  node(id: string): string;
}

export interface TaskTableOptions {
  readonly quiet?: boolean;
  readonly format?: string;
  readonly noTrunc?: boolean;
}

/** Lists tasks by slot, newest first. In a table, `\_` marks the older tasks of a slot. */
export function renderTasks(
  tasks: readonly ApiTask[],
  names: Names,
  nowMs: number,
  options: TaskTableOptions,
): Output {
  const named = tasks.map((task) => ({ task, name: placeOf(task, names) }));
  named.sort((a, b) =>
    naturalCompare(a.name, b.name) || compareText(b.task.CreatedAt ?? "", a.task.CreatedAt ?? "")
  );
  let previous = "";
  const table = (options.format ?? "table").startsWith("table");
  const rows = named.map(({ task, name }) => {
    const repeated = name === previous;
    previous = name;
    const shown = repeated && table && !options.quiet ? ` \\_ ${name}` : name;
    return taskRow(task, shown, names, nowMs, options);
  });
  return renderList(TASK_LIST, rows, options);
}

/** `service.slot`, or `service.nodeID` for tasks of global services. */
function placeOf(task: ApiTask, names: Names): string {
  const service = names.service(task.ServiceID ?? "");
  const slot = task.Slot ?? 0;
  // Slot 0 means either "no slot" or a job's first slot. In both cases, show the node id instead of
  // the slot, as Docker's client does. If a job's task has no node yet, show "0".
  const isJob = task.JobIteration !== undefined && slot === 0;
  return `${service}.${slot !== 0 || (isJob && !task.NodeID) ? slot : task.NodeID ?? ""}`;
}

function taskRow(
  task: ApiTask,
  name: string,
  names: Names,
  nowMs: number,
  options: TaskTableOptions,
): Record<string, unknown> {
  const full = options.noTrunc === true;
  // `--quiet` prints full ids for scripts, like Docker's client.
  const fullId = full || options.quiet === true;
  const { Message = "" } = task.Status ?? {};
  const Err = task.Status && errorWithRestarts(task.Status);
  // Never truncate the progress message of an image pull, because the percentage is at its end.
  const isPull = !Err && progressOf(task.Status ?? {}) !== undefined;
  const error = Err || (isPull || task.RestartsAt ? Message : "");
  const image = task.Spec?.ContainerSpec?.Image ?? "";
  const since = ago(task.Status?.Timestamp, nowMs);
  return {
    ID: fullId ? task.ID : shortId(task.ID),
    Name: name,
    Image: full ? image : imageText(image),
    Node: names.node(task.NodeID ?? ""),
    DesiredState: title(task.DesiredState ?? ""),
    CurrentState: `${title(task.Status ? shownState(task.Status) : "")} ${since}`.trimEnd(),
    Error: error === "" ? "" : `"${full || isPull ? error : ellipsis(error, MAX_ERROR)}"`,
    Ports: hostPorts(task),
  };
}

/** The image reference without its digest; a reference without a tag keeps the digest. */
export function imageText(image: string): string {
  const name = withoutDigest(image);
  const hasTag = /:[^/:]+$/.test(name);
  return hasTag ? name : image;
}

function hostPorts(task: ApiTask): string {
  return portTexts(task.Status?.PortStatus?.Ports, { TaskTemplate: task.Spec ?? {} }).join(",");
}
