/**
 * Keeps a task from starting if a task of another service runs the same database on the same data
 * on this node. Such a task is a "double".
 */
import { areDatabases, runsDatabase } from "@/src/model/data/database_writers.ts";
import { areServers, runOneProgramTwice } from "@/src/model/data/second_writer.ts";
import { type Writer, writerOf } from "@/src/model/data/writer.ts";
import { isListedAsShared } from "@/src/model/data/shared_data.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { dataMounts, dataTitle } from "@/src/model/data/task_data.ts";
import type { Wait } from "@/src/model/tasks/wait.ts";
import { SHARED_DATA_LABEL } from "@/src/model/data/volume.ts";
import { isOneOff, originalOf } from "@/src/model/services/one_off.ts";

/**
 * Why the task must wait, if a running task has the same database open. A deployment refuses such
 * services earlier, but Docker's own commands can create them without a deployment.
 */
export function explainDatabaseInUse(task: Task, running: Iterable<Task>): Wait | undefined {
  const others = [...running].filter(({ ServiceID }) => ServiceID !== task.ServiceID);
  for (const mount of dataMounts(task)) {
    const own = writerOf(task.Spec, mount.name);
    if (!own || isListedAsShared(task.ServiceAnnotations?.Labels, mount)) continue;
    const double = others.find((other) => runsSameDatabase(task, own, other, mount.name));
    if (!double) continue;
    const name = double.ServiceAnnotations?.Name;
    return {
      Kind: "data-writer",
      Problem: `waits, because the service ${name} runs the same database on ${
        dataTitle(mount.name)
      }`,
      Command: `fleet ${isOneOff(double.ServiceAnnotations) ? "service rm" : "stop"} ${name}`,
      Ways: [{
        Text:
          `or give one of the two its own data, or list the mount in the label ${SHARED_DATA_LABEL}`,
      }],
    };
  }
  return undefined;
}

/**
 * Whether both tasks run one database on the data `name`. `writer` says how `task` writes to it.
 */
function runsSameDatabase(task: Task, writer: Writer, other: Task, name: string): boolean {
  const otherWriter = writerOf(other.Spec, name);
  if (!otherWriter) return false;
  // A one-off is the container of `fleet compose run`.
  const hasOneOff = isOneOff(task.ServiceAnnotations) || isOneOff(other.ServiceAnnotations);
  const isOneOffOfDatabase = hasOneOff && originalServiceOf(task) === originalServiceOf(other) &&
    runsDatabase(task.Spec, writer);
  // Two different services count only if both mount the data at a path that databases use. At
  // another path, the data could be a mere folder for dumps.
  if (!isOneOffOfDatabase && !areDatabases(writer, otherWriter)) return false;
  const runsTwice = hasOneOff
    ? areServers(writer, otherWriter)
    : runOneProgramTwice(writer, otherWriter);
  return runsTwice &&
    databaseFolderKey(other.Spec, otherWriter.target) ===
      databaseFolderKey(task.Spec, writer.target);
}

/** The task's service, or for a one-off the service that it was made from. */
const originalServiceOf = ({ ServiceAnnotations: service }: Task): string | undefined =>
  originalOf(service?.Labels) ?? service?.Name;

/**
 * Two databases can each have a folder of their own in one volume. This text, which is only good
 * for comparing, stands for the folder that a container uses in its mount at `target`.
 */
export function databaseFolderKey(spec: Task["Spec"], target: string): string {
  const mount = spec.ContainerSpec?.Mounts?.find(({ Target }) => Target === target);
  const postgresFolder = spec.ContainerSpec?.Env?.find((variable) =>
    variable.startsWith("PGDATA=")
  );
  return `${mount?.VolumeOptions?.Subpath} ${postgresFolder}`;
}
