import { messageOf } from "@/src/base/errors.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { callMachine } from "@/src/client/call_machine.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import type { TunnelSettings, TunnelState } from "@/src/model/networks/tunnel.ts";
import type { ApiNode } from "@/src/client/api_types.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { naturalCompare } from "../../render/natural_sort.ts";
import { hostname } from "@/src/client/nodes.ts";

const AT_ONCE = 8;

/** One node's end of the tunnel. */
export interface End extends Partial<TunnelState> {
  readonly id: string;
  readonly name: string;
  /** Why the node could not be asked. */
  readonly silence?: string;
}

export async function tunnelSettings(client: ApiClient): Promise<TunnelSettings | null> {
  return (await client.get<{ Settings: TunnelSettings | null }>("/fleet/wireguard")).Settings;
}

/** Asks every node. The result is sorted by name. */
export async function tunnelEnds(client: ApiClient): Promise<End[]> {
  const nodes = await client.get<ApiNode[]>("/nodes");
  const ends = await runPool(nodes, { limit: AT_ONCE }, async (node): Promise<End> => {
    const state = node.Status.State === "ready"
      ? await callMachine(client, node.ID, MACHINE_CALLS.wireguard, {})
        .catch((error: unknown) => ({ silence: messageOf(error) }))
      : { silence: `the node is ${node.Status.State}` };
    return { ...state, id: node.ID, name: hostname(node) };
  });
  return ends.sort((a, b) => naturalCompare(a.name, b.name));
}
