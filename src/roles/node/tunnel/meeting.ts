/**
 * A node gives its card to any manager, and gets the plan. A session would not do, because the
 * leader may be reachable only through the tunnel.
 */
import { FleetError, messageOf } from "../../../base/errors.ts";
import { seatNode } from "../../../core/control/tunnel.ts";
import { rolesOf } from "../../../core/pki/route_roles.ts";
import { decode, obj, str } from "../../../model/json.ts";
import type { RouteTable, RpcContext, RpcDialer } from "../../../model/calls/rpc.ts";
import { TunnelCard, type TunnelPlan } from "../../../model/networks/tunnel.ts";
import { tunnelPlan } from "../../../model/networks/tunnel_plan.ts";
import type { Manager } from "../../manager/manager.ts";
import { assertManager } from "../admission.ts";

const DIAL_MS = 3_000;
const Forwarded = obj({ nodeId: str, card: TunnelCard, seen: str });

export const callersAddress = ({ remoteAddress }: RpcContext): string =>
  remoteAddress.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1").replace(/^::ffff:/, "");

export function registerTunnelRoutes(table: RouteTable, manager: () => Manager): void {
  const seat = (body: unknown) => {
    const { nodeId, card, seen } = decode(Forwarded, body, "card");
    return manager().write((context) => {
      seatNode(context, nodeId, card, seen);
      return { plan: tunnelPlan(context.tx) };
    });
  };
  table.route("tunnel.meet", rolesOf("tunnel.meet"), async (card, context) => {
    if (context.peer.role === "anonymous") throw new FleetError("forbidden", "no certificate");
    const body = { nodeId: context.peer.nodeId, card, seen: callersAddress(context) };
    return await manager().onLeader("tunnel.meetFor", body, () => seat(body), context.signal);
  });
  table.route("tunnel.meetFor", rolesOf("tunnel.meetFor"), async (body, { peer }) => {
    assertManager(manager(), peer);
    return await seat(body);
  });
}

/** @throws FleetError unavailable */
export async function meetManagers(
  dialer: RpcDialer,
  addresses: readonly string[],
  card: TunnelCard,
  signal: AbortSignal,
): Promise<TunnelPlan | undefined> {
  const failures: string[] = [];
  for (const address of addresses) {
    try {
      const caller = await dialer.connect(address, { signal, timeoutMs: DIAL_MS });
      const { plan } = await caller.call("tunnel.meet", card, { signal })
        .finally(() => caller.close()) as { plan?: TunnelPlan };
      return plan;
    } catch (error) {
      signal.throwIfAborted();
      failures.push(messageOf(error));
    }
  }
  throw new FleetError("unavailable", failures.join("; ") || "no manager is known");
}
