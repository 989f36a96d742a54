/**
 * Decides how long containers get to stop when a person stops, kills or restarts services. No
 * container is killed earlier than the person wants, and only administrators may shorten a
 * service's own grace period.
 */
import { FleetError } from "@/src/base/errors.ts";
import { presentTasks } from "@/src/core/orchestrator/readiness.ts";
import { nodeLevel } from "@/src/model/levels.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";
import { graceMs } from "./stop_progress.ts";
import { managersOperate, OPERATIONS_LEVEL } from "./step.ts";
import { isStop, type Operation, type OperationRequest } from "../operation.model.ts";
import type { Person } from "@/src/model/access/person.ts";

const MAX_GRACE_SECONDS = 24 * 3_600;

/** A request for an operation of any kind, also of those that only fleet itself begins. */
export type Request = Omit<OperationRequest, "Kind"> & Pick<Operation, "Kind">;

type Grace = Pick<Operation, "GraceSeconds" | "Kills" | "Warnings">;

/** Without `GraceSeconds` in the result, each service keeps its own grace period. */
export function graceFor(
  view: View,
  person: Person | undefined,
  request: Request,
  services: readonly Service[],
): Grace {
  const Kills = request.Kills && request.Kind === "stop";
  const GraceSeconds = Kills ? 0 : request.GraceSeconds;
  const stopsContainers = isStop(request) || request.Kind === "restart";
  if (GraceSeconds === undefined || !stopsContainers) return { Warnings: [] };
  if (GraceSeconds > MAX_GRACE_SECONDS) {
    throw new FleetError(
      "invalid",
      `--timeout is too long: give at most ${MAX_GRACE_SECONDS} seconds`,
    );
  }
  const fixedTasks = tasksWithFixedGrace(view, services);
  refuseEarlyKill(fixedTasks, GraceSeconds);

  const ownSeconds = services.map(({ Spec }) => Math.ceil(graceMs(Spec.TaskTemplate) / 1000));
  const shortens = Kills || ownSeconds.some((seconds) => seconds > GraceSeconds);
  if (shortens && person && person.role !== "administrator") {
    const Warnings = [wholeGraceWarning("only an administrator may shorten it")];
    // One period applies to all services. If the request also lengthens some periods, all services
    // get the longest of their own periods, which shortens none.
    const alsoLengthens = ownSeconds.some((seconds) => seconds < GraceSeconds);
    return alsoLengthens ? { Warnings, GraceSeconds: Math.max(...ownSeconds) } : { Warnings };
  }
  const Warnings = fixedTasks.length > 0
    ? [wholeGraceWarning("its node or a manager has an older version of fleet")]
    : [];
  return { GraceSeconds, Warnings, ...(Kills && { Kills }) };
}

const wholeGraceWarning = (why: string): string =>
  `A container gets its whole stop_grace_period: ${why}`;

/** The tasks that keep their own grace period, because their node or a manager is too old. */
function tasksWithFixedGrace(view: View, services: readonly Service[]): Task[] {
  const hasOldManager = !managersOperate(view);
  const isOnOldNode = ({ NodeID }: Task): boolean => {
    const node = view.get("node", NodeID!);
    return node?.Description !== undefined && nodeLevel(node, "kernel") < OPERATIONS_LEVEL;
  };
  return services
    .flatMap(({ ID }) => presentTasks(view, ID))
    .filter((task) => hasOldManager || isOnOldNode(task));
}

function refuseEarlyKill(fixedTasks: readonly Task[], wantedSeconds: number): void {
  const task = fixedTasks.find(({ Spec }) => graceMs(Spec) < wantedSeconds * 1000);
  if (!task) return;
  const seconds = graceMs(task.Spec) / 1000;
  throw new FleetError(
    "invalid",
    `--timeout cannot exceed the ${seconds} s after which an older version of fleet kills ${task.ServiceAnnotations?.Name}: leave it out, or run fleet upgrade --all`,
  );
}
