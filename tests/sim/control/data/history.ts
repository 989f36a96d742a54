/** Simulated data is the history of the writes that made it. Copies share their past. */
import type { Task } from "@/src/model/tasks/task.ts";

/** A program on a machine, or a person who fills a volume by hand. */
export interface Program {
  /** Absent for a person. */
  readonly task?: Task;
  readonly service: string;
  readonly slot: string;
  readonly machine: string;
  /** When the task was created. Its node was chosen after this time. */
  readonly createdMs: number;
  /** When the engine was told to start it. Nothing can look at the data after that. */
  readonly orderedMs?: number;
  readonly startedMs: number;
  endedMs?: number;
  /** The directories that the program can write to, by the name of the volume or folder. */
  readonly dirs: ReadonlyMap<string, Dir>;
  /** How many times the program has written to all its directories. */
  rounds: number;
}

export type Arrival = "move" | "take-over" | "restore";

/** One write, or the arrival of received data in a volume or folder. */
export interface Entry {
  readonly before: Entry | undefined;
  readonly atMs: number;
  readonly machine: string;
  readonly writer?: Program;
  readonly round?: number;
  readonly arrival?: Arrival;
}

/** The newest entry of some data; undefined if the data is empty. */
export type History = Entry | undefined;

/** The directory of a volume or folder. Programs keep it open, whatever happens to its name. */
export interface Dir {
  readonly name: string;
  readonly birth: string;
  history: History;
  /** Set for the directory beneath a mount point. */
  isBeneath?: true;
  /** When the machine first told a leader of this directory. */
  toldMs?: number;
  /** When the machine first saw files in it. */
  seenMs?: number;
  /** When and how the directory lost its name or its contents. */
  lost?: { readonly atMs: number; readonly by: Arrival | "removal" | "fault" | "emptying" };
}

/** The entries, newest first. */
export function* entriesOf(history: History): Generator<Entry> {
  for (let entry = history; entry; entry = entry.before) yield entry;
}

export const contains = (history: History, wanted: Entry): boolean =>
  entriesOf(history).some((entry) => entry === wanted);

/** The first write. Data with the same origin was copied from one volume or folder. */
export const originOf = (history: History): Entry | undefined =>
  [...entriesOf(history)].findLast(({ writer }) => writer);

export const isEmpty = (history: History): boolean =>
  !entriesOf(history).some(({ writer }) => writer);

export const titleOf = ({ slot, task, machine }: Program): string =>
  `${slot}${task ? ` (${task.ID.slice(0, 5)})` : ""} on ${machine}`;

/** The volumes and folders of a container, read without the code under test. */
export function mountsOf(spec: Task["Spec"] | undefined): { name: string; writes: boolean }[] {
  return (spec?.ContainerSpec?.Mounts ?? [])
    .filter(({ Type, Source = "" }) => Type === "volume" || Source.startsWith("/srv/"))
    .map(({ Source = "", ReadOnly }) => ({ name: Source, writes: !ReadOnly }));
}

export const isPath = (name: string): boolean => name.startsWith("/");
