/** Notices the ends of containers between two looks at a project. */
import type { Container } from "./containers.ts";

export interface Exit {
  readonly container: Container;
  /** Undefined if the program runs again, and its task has no code of the failed run. */
  readonly code: number | undefined;
  readonly restarts: boolean;
}

export class Exits {
  /** The number of runs that have ended, for each task of the last look. */
  #counts = new Map<string, number>();
  readonly #sinceMs: number;

  /** @param sinceMs the crashes of older tasks count from the first look on */
  constructor(sinceMs = Infinity) {
    this.#sinceMs = sinceMs;
  }

  /** The ends that no earlier call has returned, oldest first. */
  take(containers: readonly Container[]): Exit[] {
    const before = this.#counts;
    this.#counts = new Map();
    const timeOf = ({ task }: Container) => Date.parse(task?.Status.Timestamp ?? "");
    return containers.toSorted((a, b) => timeOf(a) - timeOf(b)).flatMap((container): Exit[] => {
      const { task, state, exitCode } = container;
      if (!task) return [];
      const { Count = 0, Err, ExitCode } = task.Status.Restarts ?? {};
      const isDown = state === "exited" ||
        state === "restarting" && task.Status.State === "running";
      const count = Count + (isDown ? 1 : 0);
      const known = before.get(task.ID) ?? (Date.parse(task.CreatedAt) < this.#sinceMs ? Count : 0);
      this.#counts.set(task.ID, count);
      const code = isDown ? exitCode : Err === undefined ? 0 : ExitCode;
      return Array.from(
        { length: Math.max(0, count - known) },
        (_, i) => ({ container, code, restarts: state !== "exited" || known + i < Count }),
      );
    });
  }
}

/** The ends of the containers that ran before a stop, as far as their nodes have reported them. */
export function endsOf(before: readonly Container[], after: readonly Container[]): Exit[] {
  const ran = before.filter(({ state }) => state === "running").map(({ id }) => id);
  // A status with a process is from before the end, so its code of 0 means nothing.
  return after.filter(({ id, state, task }) =>
    state === "exited" && ran.includes(id) && !task?.Status.ContainerStatus?.PID
  ).map((container) => ({ container, code: container.exitCode, restarts: false }));
}

/** Such as `web-1 exited with code 1`. */
export function exitLine(name: string, { code, restarts }: Exit): string {
  const how = code === undefined ? "an error" : `code ${code}`;
  return `${name} exited with ${how}${restarts ? " (restarting)" : ""}`;
}
