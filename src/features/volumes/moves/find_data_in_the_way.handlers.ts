/** Asks the target of a planned move what the move would set aside, so that the plan can name it. */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { DATA_CALLS } from "../jobs/data_calls.model.ts";
import { arrivingParts } from "./core/arriving_parts.ts";
import { inTheWayText } from "./data_in_the_way.model.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";

/** The plan's sentence about such data, if the target has any. */
export async function findDataInTheWay(
  backend: Backend,
  { names, to }: { readonly names: readonly string[]; readonly to: string },
  signal: AbortSignal,
): Promise<string | undefined> {
  const { value: { parts, node } } = await backend.read((view) => {
    // A move in its last phase may have put its own data there.
    const awaited = names.filter((name) => !reservedMove(view.get("volume", name))?.Stops);
    return { parts: arrivingParts(view, awaited, to), node: nameOfNode(view, to) };
  }, signal);
  if (parts.length === 0) return undefined;
  const call = DATA_CALLS["data-present"];
  const found = await callNode(nodeLink(backend), to, call, { parts }, { signal });
  const unique = found.filter(({ state }) => state === "unique").map(({ name }) => name);
  if (unique.length === 0) return undefined;
  return `${inTheWayText(node, unique)}: the move sets them aside, and fleet volume ls lists them`;
}
