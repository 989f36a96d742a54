/** Notices the ends of containers between two looks at a project. */
import type { Container } from "./containers.ts";

export interface Exit {
  readonly container: Container;
  /** Undefined if the program has failed and runs again, because its node then has no code. */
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
      const { Count = 0, Err } = task.Status.Restarts ?? {};
      const isDown = state === "exited" ||
        state === "restarting" && task.Status.State === "running";
      const count = Count + (isDown ? 1 : 0);
      const known = before.get(task.ID) ?? (Date.parse(task.CreatedAt) < this.#sinceMs ? Count : 0);
      this.#counts.set(task.ID, count);
      const code = isDown ? exitCode : Err === undefined ? 0 : undefined;
      return Array.from(
        { length: Math.max(0, count - known) },
        (_, i) => ({ container, code, restarts: state !== "exited" || known + i < Count }),
      );
    });
  }
}

/** Such as `web-1 exited with code 1`. */
export function exitLine(name: string, { code, restarts }: Exit): string {
  const how = code === undefined ? "an error" : `code ${code}`;
  return `${name} exited with ${how}${restarts ? " (restarting)" : ""}`;
}
