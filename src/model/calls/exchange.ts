/**
 * The messages of an exchange, such as for `docker logs` or `docker exec` on another node's task,
 * and the requests that a node allows.
 */
import { FleetError } from "../../base/errors.ts";

/** A request to a node, about the container of one of its tasks or about the node itself. */
export interface ExchangeRequest {
  /** The task whose container the request is about; empty for a request about a node. */
  readonly taskId: string;
  /** Only set for a request about a node. */
  readonly nodeId?: string;
  readonly method: string;
  /**
   * For a container, a path such as `logs?stdout=1`, `exec` or `exec/<id>/start`. For a node, a
   * path such as `about`, `health`, `reach?address=…` or `upgrade?source=…`.
   */
  readonly path: string;
  /** Header names are in lower case. */
  readonly headers: readonly (readonly [string, string])[];
}

/**
 * The first message of an exchange, as managers and nodes send and forward it. An exchange is an
 * HTTP request that is relayed to another node.
 */
export interface ExchangeMessage {
  readonly taskId: string;
  readonly nodeId?: string;
  readonly path: string;
  readonly method?: string;
  readonly headers?: ExchangeRequest["headers"];
  /** The exchange's id, with which it is resumed. */
  readonly id?: string;
  /** Set when resuming exchange `id`: the number of bytes that the sender has already received. */
  readonly received?: number;
}

/** Splits a path such as `exec/<id>/resize?h=24` into the optional id, the action and the query. */
const REQUEST_PATH = /^(?:exec\/([0-9a-f]{64})\/)?([a-z]+)(\?[^]*)?$/;

const NO_QUERY = /^$/;
const PLAIN_QUERY = /^(\?[\w=&.%:+,-]*)?$/;
const ANY_QUERY = /^(\?[!-~]*)?$/;

/**
 * Allowlist of the requests that managers may make about a task's container, each with a pattern
 * for its query string. Managers may do anything inside these containers, because they already
 * decide what runs there. The allowlist only keeps managers from getting root access to the node.
 */
const CONTAINER_REQUESTS: ReadonlyMap<string, RegExp> = new Map([
  ["GET json", PLAIN_QUERY],
  ["GET logs", PLAIN_QUERY],
  ["GET top", PLAIN_QUERY],
  ["GET stats", PLAIN_QUERY],
  ["POST exec", NO_QUERY],
  ["POST attach", ANY_QUERY],
  ["POST resize", ANY_QUERY],
  ["POST wait", ANY_QUERY],
  ["POST kill", PLAIN_QUERY],
  ["POST pause", NO_QUERY],
  ["POST unpause", NO_QUERY],
  ["GET archive", ANY_QUERY],
  ["HEAD archive", ANY_QUERY],
  ["PUT archive", ANY_QUERY],
  ["GET changes", NO_QUERY],
  ["GET export", NO_QUERY],
]);
/** Allowlist of requests for exec commands in the containers of a node's tasks. */
const EXEC_REQUESTS: ReadonlyMap<string, RegExp> = new Map([
  ["POST start", NO_QUERY],
  ["POST resize", ANY_QUERY],
  ["GET json", NO_QUERY],
]);

/**
 * Whether fleet can forward a request about a container that is on another node. `what` is the part
 * of the path after the container's name or id, such as `logs`.
 */
export function reachesOtherNodes(method: string, what: string): boolean {
  return CONTAINER_REQUESTS.has(`${method} ${what}`);
}

/**
 * Checks a request about a task's container. Returns undefined if the node must refuse it. If the
 * request is about an exec command, the result's `exec` is the command's id. The caller must then
 * check that this command runs in the task's container.
 */
export function allowedRequest(
  { method, path }: Pick<ExchangeRequest, "method" | "path">,
): { readonly exec?: string } | undefined {
  const [, exec, what = "", query = ""] = REQUEST_PATH.exec(path) ?? [];
  const requests = exec === undefined ? CONTAINER_REQUESTS : EXEC_REQUESTS;
  if (!requests.get(`${method} ${what}`)?.test(query)) return undefined;
  return exec === undefined ? {} : { exec };
}

/**
 * Decodes the message with which another manager opens an exchange, and drops unknown fields.
 * @throws FleetError invalid
 */
export function decodeExchange(value: unknown): ExchangeMessage {
  const { taskId, nodeId, path, method, headers, id, received } = (value ?? {}) as Readonly<
    Record<keyof ExchangeMessage, unknown>
  >;
  if (typeof taskId !== "string" || typeof path !== "string") {
    throw new FleetError("invalid", "an exchange needs a task and a path");
  }
  return {
    taskId,
    path,
    ...(typeof nodeId === "string" ? { nodeId } : {}),
    ...(typeof method === "string" ? decodeHead({ method, headers }) : {}),
    ...(typeof id === "string" ? { id } : {}),
    ...(typeof received === "number" ? { received } : {}),
  };
}

function decodeHead(value: object): Pick<ExchangeRequest, "method" | "headers"> {
  const { method, headers } = value as Readonly<Record<string, unknown>>;
  const isText = (part: unknown) => typeof part === "string";
  const isHeader = (pair: unknown) =>
    Array.isArray(pair) && pair.length === 2 && pair.every(isText);
  if (typeof method !== "string" || !Array.isArray(headers) || !headers.every(isHeader)) {
    throw new FleetError("invalid", "malformed head of an exchange");
  }
  return { method, headers };
}
