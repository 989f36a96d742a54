import { apiPath } from "./front/route_choice.ts";

/** Literal path segments, as opposed to object names, that can follow the first segment. */
const WORDS = new Set([
  ..."create update logs json top stats resize join init leave unlock unlockkey".split(" "),
  ..."connect disconnect prune info ping ui links audit tokens backup policy rotate".split(" "),
]);
const FIRST = new Set([
  ..."swarm nodes services tasks secrets configs networks fleet containers info events".split(" "),
  "_ping",
]);
const MAX_SEGMENTS = 4;

/**
 * The route of a request, such as `/services/{id}/update`, for metrics. The number of different
 * routes is bounded, whatever clients send.
 */
export function requestRoute(target: string): string {
  const segments = apiPath(target).split("/").slice(1, 1 + MAX_SEGMENTS);
  if (!FIRST.has(segments[0] ?? "")) return "other";
  return segments.map((segment, i) => i === 0 || WORDS.has(segment) ? `/${segment}` : "/{id}")
    .join("");
}
