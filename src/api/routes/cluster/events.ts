import type { Hono } from "hono";
import { type EngineFetch, targetOf } from "../../engine_fetch.ts";
import { engineEventsTarget, shownEvent } from "../../events/engine_events.ts";
import type { EventHistory, ShowEvent } from "../../events/event_history.ts";
import { readEventQuery } from "../../events/event_query.ts";
import { mergeEvents } from "../../events/merge_events.ts";
import { STREAM_HEADER } from "../../front/front.ts";
import type { NetworkIds } from "../containers/network_ids.ts";
import type { Person } from "../../../model/access/person.ts";
import type { Backend } from "../../backend.ts";
import { isOwnEngineEvent, ownClusterEvents } from "../../sight/own_events.ts";
import { audienceOf, engineEventFor } from "../../sight/values.ts";

interface EventSources {
  readonly history: EventHistory;
  readonly engine: EngineFetch;
  readonly ids: NetworkIds;
  /** Reads the whole store. */
  readonly backend: Backend;
  readonly person: Person | undefined;
}

/** For a limited account, chooses the cluster's events by the store as it is at each event. */
async function clusterFilter({ backend, person }: EventSources): Promise<ShowEvent | undefined> {
  if (!person?.hideOthers) return undefined;
  if (!backend.localState().manager) return () => undefined;
  return (await backend.read((view) => ownClusterEvents(view, person))).value;
}

/** `GET /events`: the engine's events merged with the cluster's. */
export function eventRoutes(app: Hono, sources: EventSources): void {
  const { history, engine, ids, person } = sources;
  const isHidden = (line: string) => person?.hideOthers && !isOwnEngineEvent(line, person);
  app.get("/events", async (c) => {
    const show = await clusterFilter(sources);
    const query = readEventQuery((name) => c.req.query(name));
    const controller = new AbortController();
    c.req.raw.signal.addEventListener("abort", () => controller.abort(), { once: true });
    const target = engineEventsTarget(targetOf(c), query);
    const response = await engine(target, { method: "GET", signal: controller.signal });
    if (!response.ok || !response.body) {
      return new Response(response.body, {
        status: response.status,
        headers: { "content-type": "application/json" },
      });
    }
    // After its removal, the engine no longer tells which network an id stood for.
    const listed = ids.list().catch(() => {});
    const merged = mergeEvents({
      engine: response.body,
      async shown(line) {
        await listed;
        const event = isHidden(line) ? undefined : await shownEvent(line, query, ids);
        return event && engineEventFor(audienceOf(c, person), event, query);
      },
      past: history.past(query, show),
      follow: (listener) => history.follow(query, listener, show),
      abort: () => controller.abort(),
    });
    return new Response(merged, {
      headers: { "content-type": "application/json", [STREAM_HEADER]: "1" },
    });
  });
}
