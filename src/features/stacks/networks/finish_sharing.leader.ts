/**
 * The leader's loop that ends `fleet network share`: it has each local network removed that a shared
 * network replaces. The goal is in the store, so a new leader or a rebooted node just continues.
 */
import { Rest } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import type { Network } from "@/src/model/networks/network.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { noteProblem, noteRemoval } from "./core/share_progress.ts";
import { SHARING_CALLS } from "./local_network.model.ts";

const RETRY_MS = 2_000;

type Parts = Pick<Leader, "store" | "writer" | "perform" | "clock" | "ask">;

export async function finishSharing(leader: Parts, signal: AbortSignal): Promise<void> {
  const { store, clock, writer } = leader;
  const rest = new Rest();
  const unsubscribe = store.onApply((changes) => {
    if (changes.some(({ table, object }) => table === "network" && object.Sharing)) rest.wake();
  });
  signal.addEventListener("abort", unsubscribe, { once: true });
  const unfinished = () => [...store.all("network")].filter(({ Sharing }) => Sharing);
  while (!signal.aborted) {
    for (const network of unfinished()) {
      for (const { NodeID } of network.Sharing!.Local) {
        await removeLocal(leader, network, NodeID, signal)
          .catch((error) =>
            writer.write((tx) => noteProblem(tx, network.ID, messageOf(error)), signal)
          )
          // A write only fails at the end of the leadership, and the next leader tries again.
          .catch(() => {});
      }
    }
    await rest.take(clock, unfinished().length > 0 ? RETRY_MS : Infinity, signal);
  }
}

async function removeLocal(
  leader: Parts,
  { ID, Spec: { Name: name = "" } }: Network,
  nodeId: string,
  signal: AbortSignal,
): Promise<void> {
  const node = leader.store.get("node", nodeId);
  if (node && node.Status.State !== "ready") return;
  const found = node &&
    await callNode(leader, nodeId, SHARING_CALLS["local-network"], { name }, { signal });
  for (const local of found ?? []) {
    // A container may have joined since the command. Its task must be stored before it is cut off.
    const args = { id: ID, local: { ...local, NodeID: nodeId } };
    await leader.perform("network.adopt", args);
    const removal = { engineId: local.EngineID, known: local.Containers.map(({ ID }) => ID) };
    await callNode(leader, nodeId, SHARING_CALLS["remove-local-network"], removal, { signal });
  }
  await leader.writer.write((tx) => noteRemoval(tx, ID, nodeId), signal);
}
