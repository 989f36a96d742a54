import { dataWait, waitsForPerson } from "@/src/model/data/data_waits.ts";
import { NotConvergedError } from "../exit_codes.ts";
import type { Observation } from "../render/progress_state.ts";

/** A reason must last this long before it ends the wait. The scheduler renews reasons lazily. */
const LASTING_MS = 5_000;
/** A wait prints at most this many reasons. */
const MAX_TOLD = 20;

/** Watches a service for tasks that wait for their data. */
export class DataWatch {
  readonly #told = new Set<string>();
  #sinceMs: number | undefined;

  /**
   * Returns the reasons that are new, in full length.
   * @throws NotConvergedError if a task has waited for a person for `LASTING_MS`
   */
  look({ service, tasks }: Observation, nowMs: number): string[] {
    const waiting = tasks.filter(dataWait).sort((a, b) => (a.Slot ?? 0) - (b.Slot ?? 0));
    const text = (task: typeof tasks[number]) =>
      `${service.Spec.Name}.${task.Slot ?? task.NodeID}: ${dataWait(task)}`;
    const stuck = waiting.find(waitsForPerson);
    this.#sinceMs = stuck ? this.#sinceMs ?? nowMs : undefined;
    if (stuck && nowMs - this.#sinceMs! >= LASTING_MS) throw new NotConvergedError(text(stuck));
    const news = waiting.filter((task) => !waitsForPerson(task)).map(text)
      .filter((line) => !this.#told.has(line)).slice(0, MAX_TOLD - this.#told.size);
    for (const line of news) this.#told.add(line);
    return news;
  }
}
