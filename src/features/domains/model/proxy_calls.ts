/** The calls to a node about its proxy, and about the ports of a task behind it. */
import { type Infer, int, list, map, num, obj, opt, str } from "@/src/model/json.ts";
import { callTable, noArgs } from "@/src/model/calls/node_call.ts";

/** The most entries in each list of {@link TaskPorts}. */
export const MAX_TASK_PORTS = 1_000;

/** A node's answer about the TCP ports of a task. */
export const TaskPorts = obj({
  /** The ports that the image exposes. */
  Exposed: list(int),
  /** `Address` is empty for a socket that listens on all addresses. */
  Listening: list(obj({ Address: str, Port: int })),
});
export type TaskPorts = Infer<typeof TaskPorts>;

/** A hash of the rules on who may open a service's domains; see `../core/access_marks.ts`. */
const AccessMark = obj({ Service: str, Mark: num });
export type AccessMark = Infer<typeof AccessMark>;

export const PROXY_CALLS = callTable({
  /** Answers with each service's number of requests. */
  "proxy-requests": {
    timeoutMs: 5_000,
    jsonBytes: 1024 * 1024,
    args: noArgs,
    answer: map(num),
  },
  /** Answers with the marks of the configuration that the proxy runs, and of the next one. */
  "proxy-access": {
    timeoutMs: 5_000,
    jsonBytes: 4 * 1024 * 1024,
    args: noArgs,
    answer: list(AccessMark),
  },
  "proxy-check": {
    timeoutMs: 5 * 60_000,
    jsonBytes: 16 * 1024,
    args: obj({ config: str }),
    answer: obj({ Problem: opt(str) }),
    isVerbatim: true,
  },
  "task-ports": {
    timeoutMs: 5_000,
    jsonBytes: 128 * 1024,
    args: obj({ task: str }),
    answer: TaskPorts,
  },
});
