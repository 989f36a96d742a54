/** Fixed words that can be the second segment of an engine API path, instead of an object name. */
const WORDS = new Set(["create", "json", "prune", "search", "load", "get", "info", "events"]);
const COLLECTIONS = new Set([
  "containers",
  "images",
  "networks",
  "volumes",
  "exec",
  "plugins",
  "distribution",
  "system",
]);
const SINGLE = new Set(["_ping", "info", "version", "events", "auth", "build"]);
const WORD = /^[a-z_]{1,20}$/;

/**
 * The operation of a request to the engine, such as `POST /containers/{id}/start`. Names of objects
 * are left out, so that the metrics have few time series.
 */
export function engineOperation(method: string, path: string): string {
  const [first = "", second, third] = path.split("?", 1)[0]!.split("/").slice(1);
  if (SINGLE.has(first)) return `${method} /${first}`;
  if (!COLLECTIONS.has(first)) return `${method} other`;
  if (second === undefined) return `${method} /${first}`;
  if (WORDS.has(second)) return `${method} /${first}/${second}`;
  if (third === undefined || !WORD.test(third)) return `${method} /${first}/{id}`;
  return `${method} /${first}/{id}/${third}`;
}
