/**
 * Finds and stops "copies": containers that Docker Compose has made for a service that runs as a
 * task here, and that write to the task's data. A copy is killed and removed, unless it may still
 * be needed. Its volumes always stay.
 */
import { listContainers } from "@/src/adapters/docker/container_lists.ts";
import { type EngineApi, engineFind } from "@/src/adapters/docker/engine.ts";
import { type EngineEvent, followEvents } from "@/src/adapters/docker/event_stream.ts";
import { LABEL } from "@/src/adapters/docker/labels.ts";
import { composeServiceOf, PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { holdsOwnDatabase, isDatabaseServer } from "@/src/model/data/database_writers.ts";
import { isCopy } from "@/src/model/data/second_writer.ts";
import { nameInFile } from "@/src/model/data/writer.ts";
import type { CopyStop } from "@/src/model/data/stopped_copies.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { databaseFolderKey } from "../core/task_writers.ts";
import { type Inspected, strangerUses } from "../../inventory/adapters/strangers.ts";
import { type WrittenMount, writtenMounts } from "./second_writers.ts";
import { stopCopy } from "./stop_copy.ts";

/** Compose sets this label on all its containers, and no image or task has it. */
const COMPOSES_OWN_LABEL = "com.docker.compose.oneoff";

/** A container's use of one volume or folder. */
type DataUse = Awaited<ReturnType<typeof strangerUses>>[number];

/** `user` describes the copy's mount of the data. `inspected` is the engine's view of the copy. */
interface Copy extends Pick<DataUse, "user" | "inspected"> {
  /** Whether the copy has mounted a database. */
  readonly isDatabase: boolean;
}

/** What the searches for the copies of all tasks have in common. */
interface Search {
  readonly engine: EngineApi;
  readonly composeContainers: Awaited<ReturnType<typeof listContainers>>;
  /** The mounts of all tasks. */
  readonly written: readonly WrittenMount[];
  /** Whether the node has seen a database's files in this volume or folder. */
  readonly holdsDatabase: (name: string) => boolean;
  readonly noteFailure: (error: unknown) => undefined;
  readonly signal: AbortSignal;
}

/** Calls `wake` when Compose creates a container, and when a container of a project starts. */
export function watchCopies(
  engine: EngineApi,
  wake: () => void,
  signal: AbortSignal,
): Promise<void> {
  const filters = { type: ["container"], event: ["create", "start"], label: [PROJECT_LABEL] };
  const onEvent = ({ Action, Actor }: EngineEvent) => {
    if (Action === "start" || composeServiceOf(Actor?.Attributes) !== undefined) wake();
  };
  return followEvents(engine, filters, { onEvent, onGap: wake }, signal);
}

/**
 * Stops the copies of those tasks whose containers run. A copy of a task that does not run is left
 * alone, because it is the only writer of the data.
 * @throws the first failure, after trying all copies
 */
export async function* stopCopies(
  engine: EngineApi,
  tasks: readonly Task[],
  holdsDatabase: (name: string) => boolean,
  signal: AbortSignal,
): AsyncIterable<CopyStop> {
  // Every start of a task comes here, and most nodes have no container of Compose.
  const composeContainers = await listWithLabel(engine, COMPOSES_OWN_LABEL, signal);
  if (composeContainers.length === 0) return;
  const failures: unknown[] = [];
  const noteFailure = (error: unknown): undefined => {
    failures.push(error);
  };
  const written = tasks.flatMap(writtenMounts);
  const search = { engine, composeContainers, written, holdsDatabase, noteFailure, signal };
  // The copies end side by side, and each one is reported without waiting for the later ones.
  const pending = tasks.map((task) => stopCopiesOfTask(search, task).catch(noteFailure));
  for (const stops of pending) yield* await stops ?? [];
  if (failures.length > 0) throw failures[0];
}

const listWithLabel = (engine: EngineApi, label: string, signal: AbortSignal) =>
  listContainers(engine, { all: true, filters: { label: [label] } }, signal);

async function stopCopiesOfTask(search: Search, task: Task): Promise<CopyStop[]> {
  const { engine, signal } = search;
  // The containers of Compose whose service has the same name as the task's service has in its
  // compose file. In fleet, such a name has `-` in place of each dot.
  const namesakes = search.composeContainers.filter(({ Labels }) =>
    composeServiceOf(Labels)?.replaceAll(".", "-") === nameInFile(task.ServiceAnnotations)
  );
  if (namesakes.length === 0) return [];
  const [listed] = await listWithLabel(engine, `${LABEL.taskId}=${task.ID}`, signal);
  if (!listed) return [];
  const mounts = writtenMounts(task);
  // `uses` says which of these volumes and folders each namesake has mounted.
  const [taskContainer, uses] = await Promise.all([
    engineFind<Inspected>(engine, `/containers/${listed.Id}/json`, signal),
    strangerUses(engine, namesakes, mounts.map(({ name }) => name), signal),
  ]);
  if (!taskContainer?.State.Running) return [];

  const copies = uses.filter((use) => use.mayWrite).flatMap((use) =>
    mounts.filter((mount) => mount.name === use.user.data)
      .flatMap((mount) => asCopy(search, use, { task, taskContainer, mount }) ?? [])
  );
  const byContainer = Map.groupBy(copies, (copy) => copy.inspected.Id);
  const stops = await Promise.all([...byContainer.values()].map(async (matches) => {
    // If a container shares several mounts with the task, the report names the database.
    const { user, inspected, isDatabase } = matches.find((copy) => copy.isDatabase) ?? matches[0]!;
    const fate = await stopCopy(engine, inspected, taskContainer, signal).catch(search.noteFailure);
    if (!fate) return [];
    return [{ task, isDatabase, copy: { Container: user.container, Data: user.data, ...fate } }];
  }));
  return stops.flat();
}

/** Decides whether a container that uses the task's mount is a copy. Undefined if it is not. */
function asCopy(
  search: Search,
  { user, inspected }: DataUse,
  { task, taskContainer, mount }: { task: Task; taskContainer: Inspected; mount: WrittenMount },
): Copy | undefined {
  // A writer describes how a container writes to the data: its image, command and target path.
  const { name, own: taskWriter } = mount;
  // A task can mount a database at its usual path without being its server, as a backup tool does.
  // Such a task is a "sidecar" if another task is the server.
  const isSidecar = !isDatabaseServer(taskWriter) &&
    search.written.some((other) => other.name === name && isDatabaseServer(other.own));
  const isServer = mount.isDatabase && !isSidecar;
  // The spec does not show every database, so the files that the node has seen there count too.
  const hasDatabaseFiles = () => holdsOwnDatabase(name, taskWriter, search.holdsDatabase);
  const isDatabase = isServer || (hasDatabaseFiles() && !isSidecar);
  const isSameFolder =
    folderKeyOf(taskContainer, taskWriter.target) === folderKeyOf(inspected, user.target);
  const stack = task.ServiceAnnotations?.Labels?.["com.docker.stack.namespace"];
  const facts = {
    isOwnProject: user.project === stack,
    isOneOff: inspected.Config.Labels?.[COMPOSES_OWN_LABEL] === "True",
    isServer: isServer && isSameFolder,
    holdsDatabase: isDatabase && isSameFolder,
  };
  return isCopy(taskWriter, user, facts) ? { user, inspected, isDatabase } : undefined;
}

/** A text that is equal for two containers if they use the same subfolder of their mounts. */
function folderKeyOf({ Config, HostConfig }: Inspected, target: string): string {
  const ContainerSpec = { Env: [...Config.Env ?? []], Mounts: [...HostConfig.Mounts ?? []] };
  return databaseFolderKey({ ContainerSpec }, target);
}
