/** A node's handlers for the leader's calls during a safe update (`model/update_calls.ts`). */
import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import type { Host } from "@/src/features/node_part.ts";
import { lastLines, probe } from "./trial/adapters/inspect_containers.ts";
import { readOwnPorts } from "./trial/adapters/listening_ports.ts";
import { UPDATE_CALLS } from "./job/model/update_calls.ts";

export const updateCalls = ({ engine }: Pick<Host, "engine">): NodeCalls =>
  serveCalls(UPDATE_CALLS, {
    "update-probe": (args, { signal }) => probe(engine, args.container, args.probe, signal),
    "update-ports": ({ container }, { signal }) => readOwnPorts(engine, container, signal),
    "update-log": ({ container }, { signal }) => lastLines(engine, container, signal),
  });
