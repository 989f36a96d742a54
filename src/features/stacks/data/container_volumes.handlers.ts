/**
 * Asks a service's nodes for the anonymous volumes of its containers. They have random names that
 * only the engine knows, and the next container would get empty ones.
 */
import type { Backend } from "@/src/api/backend.ts";
import { answerOfNode } from "@/src/api/node_answer.ts";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { textOf } from "@/src/base/http/answer.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { VolumesByPath } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import {
  type Inspection,
  looseVolumes,
  MAX_INSPECTION_BYTES,
  tasksWithLooseVolumes,
} from "./core/loose_volumes.ts";

const TIMEOUT_MS = 10_000;

/**
 * By service, the anonymous volumes that its containers have, and its spec does not name.
 * @param imagePaths by service, the paths at which its next image declares volumes
 * @throws FleetError unavailable if a node with such a container does not answer
 */
export async function containerVolumes(
  backend: Backend,
  services: readonly ServicePlan[],
  imagePaths: ReadonlyMap<string, readonly string[]>,
  signal: AbortSignal,
): Promise<Map<string, VolumesByPath>> {
  const { value: asked } = await backend.read(
    (view) =>
      services.flatMap((service) =>
        tasksWithLooseVolumes(view, service, imagePaths.get(service.name))
          .map((task) => ({ name: service.name, task, node: nameOfNode(view, task.NodeID!) }))
      ),
    signal,
  );
  const found = new Map<string, VolumesByPath>();
  for (const { name, task, node } of asked) {
    const inspection = await inspect(backend, task, signal).catch((error) => {
      signal.throwIfAborted();
      throw new FleetError(
        "unavailable",
        `${node} did not say which volumes ${name} has (${
          messageOf(error)
        }): deploy again when it answers, or is down`,
      );
    });
    found.set(name, { ...found.get(name), ...looseVolumes(task, inspection) });
  }
  return found;
}

/** A container that is gone has no mounts. */
async function inspect(backend: Backend, task: Task, signal: AbortSignal): Promise<Inspection> {
  const asking = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
  try {
    const answer = await answerOfNode(backend, { taskId: task.ID, path: "json" }, asking);
    const text = await textOf(answer, MAX_INSPECTION_BYTES);
    if (answer.status === 404) return {};
    if (answer.status !== 200) throw new FleetError("unavailable", `status ${answer.status}`);
    return JSON.parse(text);
  } catch (error) {
    if (kindOf(error) === "not-found") return {};
    throw error;
  }
}
