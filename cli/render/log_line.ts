/**
 * The origin of a service's log line, taken from the details that the API puts before each line.
 */
export interface LogContext {
  readonly nodeId: string;
  readonly serviceId: string;
  readonly taskId: string;
}

export interface LogLine {
  readonly timestamp: string;
  readonly context: LogContext;
  /** The line's details other than the node, service and task ids, as `k=v,k=v`. */
  readonly details: string;
  /** The text that the container wrote, with its line break if there is one. */
  readonly text: string;
}

const NODE = "com.docker.swarm.node.id";
const SERVICE = "com.docker.swarm.service.id";
const TASK = "com.docker.swarm.task.id";

/**
 * Parses a log line of the form `[timestamp ]details text`, where `details` is a comma-separated
 * list of `key=value` pairs.
 */
export function parseLogLine(line: string, hasTimestamp: boolean): LogLine {
  let rest = line;
  const next = () => {
    const at = rest.indexOf(" ");
    const word = at < 0 ? rest : rest.slice(0, at);
    rest = at < 0 ? "" : rest.slice(at + 1);
    return word;
  };
  const timestamp = hasTimestamp ? next() : "";
  const origin = originOf(next());
  return { timestamp, context: origin.context, details: origin.details, text: rest };
}

type Origin = Pick<LogLine, "context" | "details">;

/** All lines of a task have the same details, and parsing them costs more than the rest of a line. */
const knownOrigins = new Map<string, Origin>();
const MAX_KNOWN_ORIGINS = 2_000;

function originOf(pairs: string): Origin {
  if (knownOrigins.size >= MAX_KNOWN_ORIGINS) knownOrigins.clear();
  return knownOrigins.getOrInsertComputed(pairs, parseOrigin);
}

function parseOrigin(pairs: string): Origin {
  const details = new Map(
    pairs.split(",").filter((pair) => pair !== "").map((pair) => {
      const [key = "", value = ""] = pair.split("=", 2).map(unescape);
      return [key, value] as const;
    }),
  );
  const context = {
    nodeId: details.get(NODE) ?? "",
    serviceId: details.get(SERVICE) ?? "",
    taskId: details.get(TASK) ?? "",
  };
  const others = [...details].filter(([key]) => ![NODE, SERVICE, TASK].includes(key));
  return { context, details: others.map(([key, value]) => `${key}=${value}`).join(",") };
}

/** Decodes a URL-escaped key or value; returns malformed text unchanged. */
function unescape(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll("+", " "));
  } catch {
    return text;
  }
}
