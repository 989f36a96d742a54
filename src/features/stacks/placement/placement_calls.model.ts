/** The questions to a node whose answers decide whether a service can run there. */
import { str } from "@/src/model/json.ts";
import type { NodeDescription } from "@/src/model/nodes/node.ts";
import { callTable, noArgs } from "@/src/model/calls/node_call.ts";

/**
 * A text for comparing two descriptions of a node. It covers the node's "equipment": devices,
 * plugins and network interfaces that tasks can need, and that a person can add at any moment.
 */
export const equipmentText = ({ Equipment = {}, Engine, Overlay }: NodeDescription = {}): string =>
  JSON.stringify([
    Object.entries(Equipment).sort(),
    Engine?.Plugins?.map(({ Name }) => Name),
    Overlay?.Interfaces,
    Overlay?.Problem,
  ]);

export const PLACEMENT_CALLS = callTable({
  /** Makes the node report its description to the leader now. It answers with `equipmentText`. */
  "equipment": { timeoutMs: 5_000, args: noArgs, answer: str },
});
