/**
 * A person can pause a container at its engine. Its task stays `running`, and keeps its traffic and
 * its data. Nodes do not report the freezes of fleet's own copies and backups.
 */
import { shellWord } from "../../base/shell_words.ts";
import type { Task } from "../tasks/task.ts";
import { isUp } from "../tasks/task_restarts.ts";

const SHORT_ID = 12;

export const isPausedAtEngine = ({ DesiredState, Status }: Task): boolean =>
  Status.ContainerStatus?.IsPaused === true && DesiredState !== "shutdown" && isUp(Status);

/** The command that resumes the task's container, and all others of its stack. */
export function unpauseCommand({ ServiceAnnotations, Status }: Task): string {
  const stack = ServiceAnnotations?.Labels?.["com.docker.stack.namespace"];
  if (stack !== undefined) return `fleet compose -p ${shellWord(stack)} unpause`;
  const id = Status.ContainerStatus?.ContainerID ?? "";
  return `docker unpause ${shellWord(id.slice(0, SHORT_ID))}`;
}
