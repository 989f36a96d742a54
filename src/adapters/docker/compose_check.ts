import {
  composeServiceOf,
  PROJECT_LABEL,
  stackService,
} from "../../model/stacks/compose_labels.ts";
import type { Task } from "../../model/tasks/task.ts";
import { writtenSources } from "../../model/data/task_data.ts";
import { type EngineApi, engineGet, filtersQuery } from "./engine.ts";
import type { ListedContainer } from "./inspection.ts";

/**
 * Rejects a task while Docker Compose runs the same service on the same data. Only the command line
 * takes a project over, and only on the node that it talks to.
 * @throws Error naming the data, the node and the way out
 */
export async function checkComposeWriters(
  engine: EngineApi,
  { Spec, ServiceAnnotations: service }: Task,
  hostname: string,
  signal: AbortSignal,
): Promise<void> {
  const stack = service?.Labels?.["com.docker.stack.namespace"];
  if (stack === undefined) return;
  const written = (Spec.ContainerSpec?.Mounts ?? [])
    .filter((mount) => writtenSources({ ContainerSpec: { Mounts: [mount] } }).length > 0)
    .map(({ Source }) => Source);
  if (written.length === 0) return;
  const path = `/containers/json?${filtersQuery({ label: [`${PROJECT_LABEL}=${stack}`] })}`;
  const shared = (await engineGet<ListedContainer[]>(engine, path, signal))
    .filter(({ Labels }) => stackService(stack, composeServiceOf(Labels) ?? "") === service?.Name)
    .flatMap(({ Mounts }) => Mounts ?? []).filter(({ RW }) => RW)
    .map(({ Name, Source }) => Name || Source).find((name) => written.includes(name));
  if (shared === undefined) return;
  throw new Error(
    `Docker Compose runs this service on node ${hostname} and writes to ${shared}: run "docker compose -p ${stack} down" there, and deploy again`,
  );
}
