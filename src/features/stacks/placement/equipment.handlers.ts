/**
 * Brings the nodes' reports of their equipment, such as devices, up to date. A deployment does this
 * before it concludes that no node can run a service.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { equipmentText, PLACEMENT_CALLS } from "./placement_calls.model.ts";

const MAX_ASKED_NODES = 32;
/** A node's report reaches the store within this time. */
const MAX_WAIT_MS = 3_000;
const CALL = PLACEMENT_CALLS.equipment;

/**
 * Makes the nodes report now, and resolves once the store has their reports. By themselves, they
 * report only every 20 s, and a person may have just plugged in a device. A node that does not
 * answer, or that has another version, keeps its last report.
 */
export async function refreshEquipment(backend: Backend, signal: AbortSignal): Promise<void> {
  const { value: nodes } = await backend.read(
    (view) => [...view.all("node")].filter((node) => node.Status.State === "ready"),
    signal,
  );
  await Promise.allSettled(
    nodes.slice(0, MAX_ASKED_NODES).map(async ({ ID }) => {
      const equipment = await callNode(nodeLink(backend), ID, CALL, {}, { signal });
      await untilStored(backend, ID, equipment, signal);
    }),
  );
  signal.throwIfAborted();
}

/** Waits until the store has this equipment for the node, but at most `MAX_WAIT_MS`. */
async function untilStored(
  backend: Backend,
  nodeId: string,
  equipment: string,
  signal: AbortSignal,
): Promise<void> {
  const { promise: stored, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, MAX_WAIT_MS);
  const unwatch = backend.watch((changes) => {
    for (const { table, object } of changes) {
      if (table !== "node" || object.ID !== nodeId) continue;
      if (equipmentText(object.Description) === equipment) resolve();
    }
  });
  try {
    const { value: description } = await backend.read(
      (view) => view.get("node", nodeId)?.Description,
      signal,
    );
    if (equipmentText(description) !== equipment) await stored;
  } finally {
    clearTimeout(timer);
    unwatch();
  }
}
