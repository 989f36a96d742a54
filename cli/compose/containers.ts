/** Shows the tasks of a project as Docker Compose shows containers: one for each replica. */
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { filtersText, segment } from "@/src/client/query.ts";
import { IMAGE_LABEL } from "@/src/core/stack/naming.ts";
import { CONTAINER_NAME_LABEL, stackService } from "@/src/model/stacks/compose_labels.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { isOneOff, originalOf } from "@/src/model/services/one_off.ts";
import { isStopped, resumedSpec } from "@/src/model/services/stopped.ts";
import { isDown, shownState } from "@/src/model/tasks/task_restarts.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import type { FleetCommand } from "../fleet_command.ts";
import { parseUint } from "../spec/values.ts";
import type { Project, ProjectService } from "./project.ts";
import {
  hasContainer,
  isOnlyCreated,
  keepsContainers,
} from "@/src/model/containers/kept_containers.ts";
import { NS_PER_MS } from "@/src/base/duration.ts";
import { DEFAULT_STOP_GRACE_NS } from "@/src/model/services/defaults.ts";
import type { VerbContext } from "../verb.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

export interface Container extends ProjectService {
  /** Such as `shop-db-1`. */
  readonly name: string;
  /** The replica's number. The tasks of a global service are numbered by the ids of their nodes. */
  readonly index: number;
  readonly state: "created" | "running" | "restarting" | "exited";
  /** Empty if no engine has a container for it. */
  readonly id: string;
  readonly exitCode: number;
  /** The replica's newest task. A stopped service has none unless it keeps its containers. */
  readonly task?: ApiTask;
}

export const addIndexFlag = <F>(command: FleetCommand<F>) =>
  command.value("--index <number>", "Replica, if the service has several", parseUint);

/** @param filters more of Docker's filters for tasks */
export async function tasksOf(
  client: ApiClient,
  services: readonly ProjectService[],
  filters: Readonly<Record<string, readonly string[]>> = {},
): Promise<ApiTask[]> {
  if (services.length === 0) return [];
  const service = services.map(({ service }) => service.ID);
  return await client.get("/tasks", {
    query: { filters: filtersText([], { service, ...filters }) },
  });
}

export function containersOf(
  { name: project, services, tasks }: Pick<Project, "name" | "services" | "tasks">,
): Container[] {
  return services.flatMap(({ key, service }): Container[] => {
    const own = isOneOff(service.Spec)
      ? `${project}-${key}`
      : service.Spec.TaskTemplate?.ContainerSpec?.Labels?.[CONTAINER_NAME_LABEL];
    const named = (index: number) => (
      { key, service, index, name: own ?? `${project}-${key}-${index}` }
    );
    const length = resumedSpec(service.Spec)?.Mode?.Replicated?.Replicas;
    if (length !== undefined) {
      const kept = stoppedTasks(service, tasks);
      const slots = new Set(kept.keys());
      for (let slot = 1; slots.size < length; slot++) slots.add(slot);
      const state = isOnlyCreated(service) ? "created" : "exited";
      return [...slots].sort((a, b) => a - b).map((slot) => {
        const task = kept.get(slot);
        return { ...named(slot), ...task ? ofTask(task) : { state, id: "", exitCode: 0 } };
      });
    }
    const kept = tasks.filter((one) =>
      one.ServiceID === service.ID && (one.DesiredState !== "remove" || isStopped(service.Spec))
    );
    return [...Map.groupBy(kept, ({ Slot = 0, NodeID }) => Slot || NodeID || 0)]
      .sort(([a], [b]) => a < b ? -1 : 1).map(([slot, all], i) => {
        const newest = all.toSorted((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
        // During an update, the old task can serve beside its successor.
        const task = newest.find((one) =>
          one.DesiredState === "running" && stateOf(one) === "running"
        ) ??
          newest.find(({ DesiredState }) => DesiredState !== "shutdown") ?? newest[0]!;
        const index = typeof slot === "number" && slot > 0 ? slot : i + 1;
        return { ...named(index), ...ofTask(task) };
      });
  });
}

/** The task with the container of each slot of a stopped service. */
function stoppedTasks({ ID, Spec }: ApiService, tasks: readonly ApiTask[]): Map<number, ApiTask> {
  const own = tasks.filter((one) =>
    one.ServiceID === ID && keepsContainers(Spec) && (hasContainer(one) || one.CreateOnly)
  );
  own.sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
  return new Map(own.map((task) => [task.Slot ?? 0, task]));
}

function ofTask(task: ApiTask): Omit<Container, "name" | "index" | keyof ProjectService> {
  const { ContainerID: id = "", ExitCode: exitCode = 0 } = task.Status.ContainerStatus ?? {};
  return { state: stateOf(task), id, exitCode, task };
}

function stateOf({ Status, RestartsAt, CreateOnly }: ApiTask): Container["state"] {
  if (CreateOnly) return "created";
  if (isDown(Status)) return shownState(Status) === "restarting" ? "restarting" : "exited";
  if (Status.State === "running") return "running";
  return isTerminal(Status.State) ? "exited" : RestartsAt ? "restarting" : "created";
}

/** The most requests about containers that a verb has under way. */
const MAX_REQUESTS = 8;

/**
 * Calls `work` for several containers at a time, and returns the results in their order.
 * @throws the first failure, after all other containers have had their turn
 */
export function forContainers<R>(
  containers: readonly Container[],
  work: (container: Container) => Promise<R>,
): Promise<R[]> {
  return runPool(containers, { limit: MAX_REQUESTS, onError: "continue" }, work);
}

export const isRunning = ({ state }: Container): boolean => state === "running";

/**
 * The running containers of a project's only chosen service, or the one with `index`.
 * @throws FleetError not-found if there is none
 */
export function runningOf(
  project: Project,
  key: string,
  { index, fits = isRunning }: {
    readonly index?: number | undefined;
    readonly fits?: (container: Container) => boolean;
  },
): [Container, ...Container[]] {
  const [first, ...rest] = containersOf(project)
    .filter((one) => fits(one) && (!index || one.index === index));
  if (first) return [first, ...rest];
  throw new FleetError(
    "not-found",
    `service "${key}" is not running${
      index ? ` container #${index}` : ""
    }: see "fleet compose ps --all"`,
  );
}

/** Like {@link runningOf}, for one container that may have ended. */
export const existingOf = (project: Project, key: string, index: number | undefined): Container =>
  runningOf(project, key, { index, fits: ({ id }) => id !== "" })[0];

/** The containers of `run` for the services `keys`, or for all. */
export const oneOffsOf = ({ name, oneOffs }: Project, keys: readonly string[]): ProjectService[] =>
  oneOffs.filter(({ service }) =>
    keys.length === 0 ||
    keys.some((key) => stackService(name, key) === originalOf(service.Spec.Labels))
  );

/** The image without the digest that a deployment has added. */
export function writtenImage({ service, task }: Container): string {
  const { Image = "" } = (task?.Spec ?? service.Spec.TaskTemplate)?.ContainerSpec ?? {};
  const written = service.Spec.Labels?.[IMAGE_LABEL];
  const tag = withoutDigest(Image);
  return written && (written === Image || taggedImage(written) === tag) ? written : tag;
}

/** Whether the service has ended by itself, as a migration does. */
export function hasEnded(
  { key, service }: ProjectService,
  containers: readonly Container[],
): boolean {
  const own = containers.filter((one) => one.key === key);
  return !isStopped(service.Spec) && !service.Schedule && own.length > 0 &&
    own.every(({ state }) => state === "exited");
}

export const graceMs = ({ Spec }: ApiService): number =>
  (Spec.TaskTemplate?.ContainerSpec?.StopGracePeriod ?? DEFAULT_STOP_GRACE_NS) / NS_PER_MS;

/** Sends a signal to a container on any node. One that has ended meanwhile is no failure. */
export async function signalContainer({ client }: VerbContext, id: string, signal: string) {
  await client.post(`/containers/${segment(id)}/kill`, { query: { signal } }).catch((error) => {
    if (kindOf(error) === "conflict") return;
    throw error;
  });
}
