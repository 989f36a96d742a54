import { stackOf } from "../../model/access/shared_names.ts";
import type { Applied } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { type ClusterEvent, type EventFeature, eventsOf } from "./cluster_event.ts";
import { type EventQuery, isInTime, isWanted } from "./event_query.ts";

/** Maximum number of past events to keep; the engine keeps 256 of its own. */
export const MAX_HISTORY = 4_096;

/**
 * Changes an event for its reader, or drops it by returning undefined.
 * @param stack the stack that the object had at the event, if objects of its kind have one
 */
export type ShowEvent = (
  event: ClusterEvent,
  stack: string | undefined,
) => ClusterEvent | undefined;

interface Entry {
  readonly event: ClusterEvent;
  readonly stack: string | undefined;
}

const asItIs: ShowEvent = (event) => event;

/** The newest events of the cluster as this manager saw them, and a feed of new ones. */
export class EventHistory {
  readonly #entries: Entry[] = [];
  readonly #listeners = new Set<(entry: Entry) => void>();

  constructor(
    backend: Pick<Backend, "watch">,
    now: () => number,
    features: readonly EventFeature[],
  ) {
    backend.watch((changes) => {
      for (const change of changes) {
        for (const event of eventsOf(change, now(), features)) {
          this.#add({ event, stack: stackOfChange(change) });
        }
      }
    });
  }

  #add(entry: Entry): void {
    this.#entries.push(entry);
    if (this.#entries.length > MAX_HISTORY) this.#entries.shift();
    for (const listener of this.#listeners) listener(entry);
  }

  /** Past events that match the query, oldest first. */
  past(query: EventQuery, show: ShowEvent = asItIs): ClusterEvent[] {
    return this.#entries.filter(({ event }) => isInTime(event, query))
      .flatMap(({ event, stack }) => show(event, stack) ?? [])
      .filter((event) => isWanted(event, query))
      .sort((a, b) => a.timeNano - b.timeNano);
  }

  /**
   * Calls `listener` for every new event that passes the query's filters. Call the returned
   * function to stop.
   */
  follow(
    query: EventQuery,
    listener: (event: ClusterEvent) => void,
    show: ShowEvent = asItIs,
  ): () => void {
    const filtered = ({ event, stack }: Entry) => {
      const shown = show(event, stack);
      if (shown && isWanted(shown, query)) listener(shown);
    };
    this.#listeners.add(filtered);
    return () => this.#listeners.delete(filtered);
  }
}

function stackOfChange({ table, object }: Applied): string | undefined {
  if (table === "task") return stackOf(object.ServiceAnnotations?.Labels);
  if (table === "service" || table === "network" || table === "secret" || table === "config") {
    return stackOf(object.Spec.Labels);
  }
  return undefined;
}
