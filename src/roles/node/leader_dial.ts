import { FleetError, messageOf } from "../../base/errors.ts";
import { isTemporary } from "../../base/retry.ts";
import type { RpcCaller, RpcDialer } from "../../model/rpc.ts";

/**
 * Connects to the leader, after asking the manager at `address` for the leader's address.
 * `timeoutMs` limits each step. If the leader is a different manager, `onLeader` is called with the
 * leader's address before the connection is opened.
 * @throws FleetError when the first manager or the leader does not answer or cannot be trusted
 */
export async function dialLeader(
  dialer: RpcDialer,
  address: string,
  limits: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
  onLeader: (address: string) => void = () => {},
): Promise<RpcCaller> {
  const caller = await dialer.connect(address, limits);
  let isLeader = false;
  try {
    const leader = await caller.call("cluster.leader", {}, limits) as {
      nodeId: string;
      addr: string;
    };
    // Compare the node ids too, because the dialled manager can be the leader even if the addresses
    // differ. For example, after this machine's address has changed, the node dials its own manager
    // at the loopback address.
    isLeader = leader.addr === address ||
      caller.peer.role !== "anonymous" && caller.peer.nodeId === leader.nodeId;
    if (isLeader) return caller;
    onLeader(leader.addr);
    return await dialer.connect(leader.addr, { ...limits, expectNodeId: leader.nodeId });
  } finally {
    if (!isLeader) caller.close();
  }
}

/**
 * Calls the leader, after asking the managers at `addresses` for the leader's address. `timeoutMs`
 * limits only the call itself, which may take long; `signal` aborts every step.
 * @throws FleetError from the leader's response. If the leader was not reached, throws the first
 * error from a manager that refused this node or was not trusted. If there was no such error,
 * throws `unavailable` with a list of all failures.
 */
export async function callLeader(
  dialer: RpcDialer,
  addresses: readonly string[],
  route: string,
  body: unknown,
  limits: { readonly timeoutMs?: number; readonly signal?: AbortSignal } = {},
): Promise<unknown> {
  const failures: string[] = [];
  let refusal: FleetError | undefined;
  for (const address of addresses) {
    const { signal } = limits;
    let leader: RpcCaller | undefined;
    try {
      leader = await dialLeader(dialer, address, signal ? { signal } : {});
      return await leader.call(route, body, limits);
    } catch (error) {
      signal?.throwIfAborted();
      if (error instanceof FleetError && !isTemporary(error)) {
        if (leader) throw error;
        // Save the error and try the other managers. This address may have refused the node only
        // because it now belongs to another cluster.
        refusal ??= error;
      }
      failures.push(messageOf(error));
    } finally {
      leader?.close();
    }
  }
  throw refusal ?? new FleetError("unavailable", failures.join("; ") || "no manager is known");
}
