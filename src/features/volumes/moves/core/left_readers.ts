/**
 * Refuses a move that would empty a folder of another app, such as the `/media/tv` that a player
 * reads while `/media` moves. A reader of a folder around the data, such as a backup tool, is no
 * obstacle.
 */
import { FleetError } from "@/src/base/errors.ts";
import { tasksOn } from "@/src/core/data/location/node_tasks.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { isOutsideReader } from "@/src/core/data/location/readers.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { dataOf, nextTaskOf, serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { projectOfData } from "@/src/core/data/location/project_data.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import { isAllowedOn, lastNode } from "@/src/core/scheduler/project_home.ts";
import { dataNames, isFolder, isInside } from "@/src/model/data/task_data.ts";
import type { Service } from "@/src/model/services/service.ts";
import { nodeOfProject, projectOf, recordOfProject } from "@/src/model/stacks/project_home.ts";
import { slotName, type Task } from "@/src/model/tasks/task.ts";
import type { View } from "@/src/model/view.ts";

type Route = Pick<VolumeMove, "From" | "To"> & { readonly Cause?: VolumeMove["Cause"] };

/** A folder that a task reads, and the moving data that has it. Both can be the same. */
interface ReadPart {
  readonly part: string;
  readonly whole: string;
}

/**
 * Throws if a service that stays on the source, running or not, reads a folder inside another
 * stack's `moving` data. The move would empty that folder.
 */
export function checkNoReaderLeft(view: View, moving: readonly string[], route: Route): void {
  const { From: from } = route;
  for (const task of [...tasksOn(view, from), ...nextTasksOn(view, from)]) {
    const isGlobal = task.Slot === undefined;
    const follows = !isGlobal && dataOf(view, task).some(({ name }) => moving.includes(name));
    if (follows) continue;
    for (const read of readParts(view, task, moving, from)) {
      const wayOut = isGlobal ? wayOutOfGlobal(view, task, read, route) : wayOutOfReplica(read);
      if (wayOut === undefined) continue;
      const service = serviceOfSlot(slotName(task));
      const loss = `${service} would stay on ${nameOfNode(view, from)} and lose ${read.part}`;
      throw new FleetError("conflict", `${loss}: ${wayOut}`);
    }
  }
}

function readParts(view: View, task: Task, moving: readonly string[], from: string): ReadPart[] {
  return dataNames(task).filter(isFolder).flatMap((part) => {
    const whole = moving.includes(part)
      ? part
      : moving.find((name) => goesWith(view, part, name, from));
    return whole !== undefined && isOutsideReader(view, task, whole) ? { part, whole } : [];
  });
}

/** A service that mounts the moving data itself is no obstacle, because it is placed by that data. */
function wayOutOfReplica({ part, whole }: ReadPart): string | undefined {
  return part === whole ? undefined : `mount all of ${whole} in it instead, so that it moves too`;
}

/**
 * Undefined if the global service keeps the files through its task on the target. With a part of
 * the data, that suffices only for a drain and for the way home, which ends the app's absence.
 */
function wayOutOfGlobal(
  view: View,
  task: Task,
  { part, whole }: ReadPart,
  { From, To, Cause }: Route,
): string | undefined {
  const service = view.get("service", task.ServiceID ?? "");
  const target = view.get("node", To);
  if (!service || !target) return undefined;
  if (!isAllowedOn(service, target)) return `let its constraints allow ${nameOfNode(view, To)}`;
  const homeId = recordOfProject(view, projectOfData(view, whole, From) ?? "")?.Away?.HomeID;
  if (part === whole || Cause !== undefined || To === homeId) return undefined;
  return `mount all of ${whole} in it instead, so that it reads the files wherever they are`;
}

/** The next task of each service that belongs on the node. A stopped one may have no task there. */
function nextTasksOn(view: View, nodeId: string): Task[] {
  const nodeOf = (service: Service) =>
    lastNode(view, service) ?? nodeOfProject(view, projectOf(service.Spec))?.ID;
  return [...view.all("service")]
    .filter(({ OneOff, Spec }) => !OneOff && !Spec.Mode?.Global && !Spec.Mode?.GlobalJob)
    .filter((service) => nodeOf(service) === nodeId)
    .flatMap(({ Spec }) => nextTaskOf(view, `${Spec.Name}.1`) ?? []);
}

/** Whether a move of `outer` takes away the files of `inner`, or the link that leads to them. */
function goesWith(view: View, inner: string, outer: string, nodeId: string): boolean {
  const isBehindLink = placeOn(view.get("volume", inner), nodeId)?.Path !== undefined;
  return liesIn(view, inner, outer, nodeId) || (isBehindLink && isInside(inner, outer));
}
