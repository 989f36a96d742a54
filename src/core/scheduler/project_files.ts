/** Keeps a service with its project's files, if another node could only get an older state of them. */
import { shellWord } from "../../base/shell_words.ts";
import { dataNames } from "../../model/data/task_data.ts";
import { type Node, nodeName } from "../../model/nodes/node.ts";
import { lastTaskAtProject, unstoredFiles } from "../../model/project_files/leaving_files.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { type CopiedSet, copiedSets, setsOfApp } from "../data/failover/copied_sets.ts";
import { STACK_LABEL } from "../data/location/task_data.ts";
import type { Filter } from "./filter.ts";

/**
 * Only the project's node passes. A task with data gets no such filter, because it must follow its
 * data: the move of that data is refused instead.
 */
export function unstoredFilesFilter(view: View, task: Task): Filter | undefined {
  const service = view.get("service", task.ServiceID ?? "");
  const [file] = service ? unstoredFiles(service) : [];
  if (!service || !file || dataNames(task).length > 0) return undefined;
  const holder = view.get("node", lastTaskAtProject(view, service)?.NodeID ?? "");
  if (!holder) return undefined;
  // A node that is down can return by itself, but only a person ends a drain.
  const wait = holder.Spec.Availability === "drain"
    ? { cause: "data-barred" as const, command: activateCommand(holder) }
    : { cause: "mount" as const };
  return {
    dynamic: false,
    passes: ({ node }) => node.ID === holder.ID,
    refusal: () => ({
      what: `file ${file.Source}`,
      ...wait,
      say: ({ nodes }) =>
        `${nodes} would get an older ${file.Source}, because it ${file.Obstacle} on ${
          nodeName(holder)
        }`,
    }),
  };
}

const activateCommand = (node: Node): string =>
  `fleet node update --availability active ${shellWord(nodeName(node))}`;

/** The copied data of the task's app, if the app has a standby. */
function standbyData(view: View, { ServiceAnnotations }: Task): CopiedSet[] {
  return setsOfApp(copiedSets(view), ServiceAnnotations?.Labels?.[STACK_LABEL] ?? "");
}

/** Whether a person can fail the task's app over, and so accept older files. */
export const canFailOver = (view: View, task: Task): boolean => standbyData(view, task).length > 0;

/** Whether the project's node is lost, and the app's data has left it. */
export function hasFailedOver(view: View, task: Task): boolean {
  const nodeId = task.Originals?.NodeID ?? "";
  const isLost = (view.get("node", nodeId)?.Status.State ?? "down") === "down";
  return isLost && standbyData(view, task).every(({ from }) => from !== nodeId);
}
