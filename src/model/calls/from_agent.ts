/**
 * Decodes and checks what a node sends to a manager. A node is not trusted: its texts are stored,
 * shown to people, and passed to tools on other nodes.
 */
import { isIP } from "../../base/addresses.ts";
import { parseCidr } from "../../base/cidr.ts";
import type { GenericSchema } from "valibot";
import { FleetError } from "../../base/errors.ts";
import { printableLine, printableSentence, withTexts } from "../../base/printable.ts";
import { bool, decode, type Infer, int, obj, opt, str } from "../json.ts";
import { boundedDescription, boundedStatus, MAX_DESCRIPTION } from "./bounded_reports.ts";
import { NodeStop } from "../data/planned_stop.ts";
import { NodeDescription, type NodeDescription as Description } from "../nodes/node.ts";
import { NodePast } from "../nodes/node_past.ts";
import { type FromAgent, MAX_STATUS_BATCH, type TaskStatusUpdate } from "./session.ts";
import { TaskStatus, type TaskStatus as Status } from "../tasks/task.ts";

/** Longest DNS name. */
const MAX_HOSTNAME = 253;
/**
 * Matches a full container id or the empty string. Shortened ids are refused, because a prefix
 * could also match a container on another node.
 */
const CONTAINER_ID = /^(?:[0-9a-f]{64})?$/;

const Update = obj({ taskId: str, status: TaskStatus });
const Hello = obj({
  description: NodeDescription,
  past: opt(NodePast),
  stop: opt(NodeStop),
  isAfterPowerCut: opt(bool),
});
const Stopping = obj({ stop: NodeStop });
const Applied = obj({ sequence: int });

/**
 * Decodes a node's message with `schema`. `clean` replaces control characters in the message's
 * strings, because most of the strings are stored and later displayed by many different programs.
 * @throws FleetError invalid, naming the field
 */
export function decodeFromNode<S extends GenericSchema>(
  schema: S,
  raw: unknown,
  what: string,
  clean: (text: string) => string = printableLine,
): Infer<S> {
  return withTexts(decode(schema, raw, what), clean);
}

/**
 * Decodes and checks an agent's message before anything uses it. The check protects other machines
 * from a malicious node: the node's description is stored and shown to users, and its address is
 * passed to tools on other nodes. A report that is only too long is cut.
 * @param skip gets the error of each invalid status; the valid ones are then returned
 * @throws FleetError invalid, naming the field
 */
export function decodeFromAgent(raw: unknown, skip?: (error: FleetError) => void): FromAgent {
  const { type } = (typeof raw === "object" && raw !== null ? raw : {}) as { type?: unknown };
  switch (type) {
    case "heartbeat": {
      const { volumes } = raw as { volumes?: unknown };
      return typeof volumes === "number" ? { type, volumes } : { type };
    }
    case "restarting":
    case "away":
      return { type };
    case "stopping":
      return { type, ...decode(Stopping, raw, "stopping") };
    case "applied":
      return { type, sequence: decode(Applied, raw, "applied").sequence };
    case "hello": {
      const { description, past, stop, isAfterPowerCut } = decodeFromNode(Hello, raw, "hello");
      return {
        type,
        description: checkedDescription(description),
        ...(past && { past }),
        ...(stop && { stop }),
        ...(isAfterPowerCut && { isAfterPowerCut }),
      };
    }
    case "status": {
      const { updates } = raw as { updates?: unknown };
      return { type, updates: decodeUpdates(updates, skip) };
    }
    default:
      throw new FleetError("invalid", "unknown message");
  }
}

function decodeUpdates(updates: unknown, skip?: (error: FleetError) => void): TaskStatusUpdate[] {
  if (!Array.isArray(updates) || updates.length > MAX_STATUS_BATCH) {
    throw new FleetError("invalid", `updates: expected a list of at most ${MAX_STATUS_BATCH}`);
  }
  return updates.flatMap((update) => {
    try {
      return checkedUpdate(decodeFromNode(Update, update, "status", printableSentence));
    } catch (error) {
      if (!skip || !(error instanceof FleetError)) throw error;
      skip(error);
      return [];
    }
  });
}

function checkedDescription(reported: Description): Description {
  const description = boundedDescription(reported);
  const size = JSON.stringify(description).length;
  if (size > MAX_DESCRIPTION) {
    throw new FleetError(
      "invalid",
      `description: ${size} characters are more than the ${MAX_DESCRIPTION} that a node may report`,
    );
  }
  const { Hostname, Overlay } = description;
  if (Overlay?.Addr && !isIP(Overlay.Addr)) {
    throw new FleetError("invalid", "Overlay.Addr: expected an IP address");
  }
  for (const field of ["Subnets", "Routes"] as const) {
    if (Overlay?.[field]?.some((text) => parseCidr(text) === undefined)) {
      throw new FleetError("invalid", `Overlay.${field}: expected subnets`);
    }
  }
  return {
    // A node that names no format has another version.
    Levels: {},
    ...description,
    ...(Hostname === undefined ? {} : { Hostname: safeHostname(Hostname) }),
  };
}

function checkedUpdate({ taskId, status }: TaskStatusUpdate): TaskStatusUpdate {
  const { Timestamp, ContainerStatus, Restarts } = status;
  const wrong = (what: string) => new FleetError("invalid", `status of task ${taskId}: ${what}`);
  if (!/^[0-9A-Za-z_-]{1,64}$/.test(taskId)) throw new FleetError("invalid", "taskId: no id");
  const isTime = (text: string) => text.length <= 64 && !Number.isNaN(Date.parse(text));
  if (Timestamp !== undefined && !isTime(Timestamp)) throw wrong("Timestamp: expected a time");
  if (Restarts && !isTime(Restarts.At)) throw wrong("Restarts.At: expected a time");
  if (!CONTAINER_ID.test(ContainerStatus?.ContainerID ?? "")) throw wrong("ContainerID: no id");
  return { taskId, status: boundedStatus(status as Status) };
}

/**
 * Makes a host name safe to paste into a shell command. Replaces every character other than
 * letters, digits, `_`, `.` and `-`.
 */
function safeHostname(hostname: string): string {
  return hostname.slice(0, MAX_HOSTNAME).replace(/[^\p{L}\p{N}_.-]/gu, "-").replace(/^[-.]+/, "");
}
