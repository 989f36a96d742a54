/** Asks the engine for the second writers among the running strangers. */
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { holdsOwnDatabase, keepsDatabase } from "@/src/model/data/database_writers.ts";
import { isSecondWriter } from "@/src/model/data/second_writer.ts";
import { nameInFile, type Writer, writerAt } from "@/src/model/data/writer.ts";
import { isListedAsShared } from "@/src/model/data/shared_data.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataMounts, writtenSources } from "@/src/model/data/task_data.ts";
import { findStrangers } from "../../inventory/adapters/strangers.ts";

/** A volume or folder to which a task writes. */
export interface WrittenMount {
  readonly name: string;
  /** How the task itself writes to the data. */
  readonly own: Writer;
  /** Whether the task's spec says that it keeps a database there. */
  readonly isDatabase: boolean;
}

/**
 * The running containers outside fleet that can damage the data to which these tasks write.
 * @param holdsDatabase whether the node has seen a database's files in a volume or folder
 */
export async function secondWriters(
  engine: EngineApi,
  tasks: readonly Task[],
  holdsDatabase: (name: string) => boolean,
  signal: AbortSignal,
): Promise<{ container: string; data: string }[]> {
  const written = tasks.flatMap(writtenMounts);
  if (written.length === 0) return [];
  const names = [...new Set(written.map(({ name }) => name))];
  const dataByContainer = new Map<string, string>();
  const outsiders = await findStrangers(engine, { names, all: false }, signal);
  for (const outsider of outsiders.filter(({ writes }) => writes)) {
    const canDamage = ({ name, own: taskWriter, isDatabase }: WrittenMount): boolean => {
      if (name !== outsider.data) return false;
      const hasDatabase = isDatabase || holdsOwnDatabase(name, taskWriter, holdsDatabase);
      return isSecondWriter(taskWriter, outsider, hasDatabase);
    };
    if (written.some(canDamage)) dataByContainer.set(outsider.container, outsider.data);
  }
  return [...dataByContainer].map(([container, data]) => ({ container, data }));
}

/**
 * The task's writable mounts, except those that its label lists as shared. Data on network file
 * systems counts, because two writers damage a database anywhere.
 */
export function writtenMounts(task: Task): WrittenMount[] {
  const mounts = task.Spec.ContainerSpec?.Mounts ?? [];
  return mounts.map((mount) => writtenMount(task, mount)).filter((mount) => mount !== undefined);
}

function writtenMount(task: Task, mount: Mount): WrittenMount | undefined {
  const name = nameOfWrittenData(task, mount);
  if (!name) return undefined;
  const { Name: serviceName, Labels } = task.ServiceAnnotations ?? {};
  const data = { name, target: mount.Target ?? "" };
  if (isListedAsShared(Labels, data)) return undefined;
  const service = nameInFile(task.ServiceAnnotations);
  const writer = { ...writerAt(task.Spec, data, serviceName), service };
  return { name, own: writer, isDatabase: keepsDatabase(task.Spec, writer) };
}

/** The volume or folder behind a mount. Undefined if the task writes no lasting data there. */
function nameOfWrittenData(task: Task, mount: Mount): string | undefined {
  // The two functions below take a whole spec, so the mount gets a spec of its own.
  const Spec = { ContainerSpec: { Mounts: [mount] } };
  const [source] = writtenSources(Spec);
  if (!source) return undefined;
  // Only data on the node itself is among the data mounts, where its templates are filled in.
  const [localData] = dataMounts({ ...task, Spec });
  return localData?.name ?? source;
}
