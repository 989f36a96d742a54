/** The calls with which a manager reads and removes a network of a node's engine. */
import { bool, list, obj, str } from "@/src/model/json.ts";
import { callTable } from "@/src/model/calls/node_call.ts";
import { LocalNetwork } from "./local_network.model.ts";

export const SHARING_CALLS = callTable({
  /** The engine's own network of this name, as a list with one entry or none. */
  "local-network": {
    timeoutMs: 30_000,
    args: obj({ name: str }),
    answer: list(LocalNetwork),
  },
  /** Takes all containers off the network, and removes it. `known` are those outside fleet. */
  "remove-local-network": {
    timeoutMs: 120_000,
    args: obj({ engineId: str, known: list(str) }),
    answer: bool,
  },
});
