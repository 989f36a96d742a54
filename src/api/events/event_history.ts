import type { Backend } from "../backend.ts";
import { eventsOf } from "./cluster_event.ts";
import type { ClusterEvent, EventFeature } from "./cluster_event.ts";
import { isInTime, isWanted } from "./event_query.ts";
import type { EventQuery } from "./event_query.ts";

/** Maximum number of past events to keep; the engine keeps 256 of its own. */
export const MAX_HISTORY = 4_096;

/** The newest events of the cluster as this manager saw them, and a feed of new ones. */
export class EventHistory {
  readonly #events: ClusterEvent[] = [];
  readonly #listeners = new Set<(event: ClusterEvent) => void>();

  constructor(
    backend: Pick<Backend, "watch">,
    now: () => number,
    features: readonly EventFeature[],
  ) {
    backend.watch((changes) => {
      for (const change of changes) {
        for (const event of eventsOf(change, now(), features)) this.#add(event);
      }
    });
  }

  #add(event: ClusterEvent): void {
    this.#events.push(event);
    if (this.#events.length > MAX_HISTORY) this.#events.shift();
    for (const listener of this.#listeners) listener(event);
  }

  /** Past events that match the query, oldest first. */
  past(query: EventQuery): ClusterEvent[] {
    return this.#events.filter((event) => isInTime(event, query) && isWanted(event, query))
      .toSorted((a, b) => a.timeNano - b.timeNano);
  }

  /**
   * Calls `listener` for every new event that passes the query's filters. Call the returned
   * function to stop.
   */
  follow(query: EventQuery, listener: (event: ClusterEvent) => void): () => void {
    const filtered = (event: ClusterEvent) => {
      if (isWanted(event, query)) listener(event);
    };
    this.#listeners.add(filtered);
    return () => this.#listeners.delete(filtered);
  }
}
