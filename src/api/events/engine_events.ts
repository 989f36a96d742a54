/** Shows the engine's events as the lists show their objects. */
import { parseExactJson } from "../../base/parse_json.ts";
import { withoutAddedLabels } from "../routes/containers/asked_settings.ts";
import type { NetworkIds } from "../routes/containers/network_ids.ts";
import type { ClusterEvent } from "./cluster_event.ts";
import { type EventQuery, isWanted } from "./event_query.ts";

/** Other lines pass unparsed. */
const MAY_CHANGE = /"Type":"network"|"io\.fleet\.attachment\./;

/**
 * The request for the engine. It lacks the filter `network`, which {@link shownEvent} applies: the
 * engine's id for a network of the cluster is unknown until a container needs that network here.
 */
export function engineEventsTarget(target: string, { filters }: EventQuery): string {
  if (!filters.has("network")) return target;
  const url = new URL(target, "http://engine");
  const others = [...filters].filter(([key]) => key !== "network");
  url.searchParams.set("filters", JSON.stringify(Object.fromEntries(others)));
  return url.pathname + url.search;
}

/** A line of the engine's stream for the client; undefined if the client does not want it. */
export async function shownEvent(
  line: string,
  query: EventQuery,
  ids: NetworkIds,
): Promise<string | undefined> {
  const networks = query.filters.get("network");
  if (!networks && !MAY_CHANGE.test(line)) return line;
  const given = parseExactJson(line) as ClusterEvent;
  const event = { ...given, Actor: await shownActor(given, ids) };
  const byNetwork = { ...query, filters: new Map(networks && [["network", networks]]) };
  return isWanted(event, byNetwork) ? `${JSON.stringify(event)}\n` : undefined;
}

async function shownActor(
  { Type, Actor }: ClusterEvent,
  ids: NetworkIds,
): Promise<ClusterEvent["Actor"]> {
  const Attributes = withoutAddedLabels(Actor.Attributes ?? {});
  if (Type !== "network") return { ...Actor, Attributes };
  // An event with the engine's id is better than the end of the stream.
  await ids.learn([Actor.ID]).catch(() => {});
  const network = ids.get(Actor.ID);
  return network ? { ID: network.id, Attributes: { ...Attributes, type: network.driver } } : Actor;
}
