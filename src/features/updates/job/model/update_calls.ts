/**
 * The calls that the leader sends to nodes during a safe update: test a container's port,
 * list its ports, and read its log.
 */
import { type Infer, int, list, obj, str } from "@/src/model/json.ts";
import { callTable, maybe } from "@/src/model/calls/node_call.ts";
import { Probe } from "./update.ts";

export const MAX_PORTS = 100;

/**
 * The ports on which a container listens, and those that it declares, as texts such as `80/tcp`.
 */
const OwnPorts = obj({ Listening: list(str), Exposed: list(str) });
export type OwnPorts = Infer<typeof OwnPorts>;

export const UPDATE_CALLS = callTable({
  /** Answers with the HTTP status, 0 for any other answer, and nothing if nothing listens. */
  "update-probe": {
    timeoutMs: 20_000,
    args: obj({ container: str, probe: Probe }),
    answer: maybe(int),
  },
  /** Answers with nothing if the container does not run. */
  "update-ports": {
    timeoutMs: 20_000,
    args: obj({ container: str }),
    answer: maybe(OwnPorts),
  },
  "update-log": {
    timeoutMs: 20_000,
    isVerbatim: true,
    args: obj({ container: str }),
    answer: str,
  },
});
