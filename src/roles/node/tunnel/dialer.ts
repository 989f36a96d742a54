import { formatHostPort, parseHostPort } from "../../../base/addresses.ts";
import { type Clock, sleep } from "../../../base/clock.ts";
import type { RpcDialer } from "../../../model/calls/rpc.ts";
import type { TunnelMember } from "../../../model/networks/tunnel.ts";

/** How long a manager's own address is tried alone. */
const HEAD_START_MS = 750;

/**
 * A dialer that also tries a manager through the tunnel. The manager's own address comes first, so
 * that a broken tunnel cannot take the means to turn it off.
 */
export function dialerWithTunnel(
  plain: RpcDialer,
  clock: Clock,
  tunnel: () => { readonly members: readonly TunnelMember[]; doubtPlan(): void },
): RpcDialer {
  /** The members last reached through the tunnel. They get no head start until the next plan. */
  const hidden = new WeakSet<TunnelMember>();
  const connect: RpcDialer["connect"] = async (address, options = {}) => {
    const member = tunnel().members.find(({ nodeId, managerAddr }) =>
      options.expectNodeId ? nodeId === options.expectNodeId : managerAddr === address
    );
    const inner = member && formatHostPort({ ...parseHostPort(address, 0), host: member.addr });
    if (!member || !inner || inner === address) return await plain.connect(address, options);
    const over = new AbortController();
    const signal = AbortSignal.any([over.signal, ...options.signal ? [options.signal] : []]);
    const direct = plain.connect(address, { ...options, signal });
    const turn = sleep(clock, hidden.has(member) ? 0 : HEAD_START_MS, signal);
    const tunnelled = Promise.race([turn, direct.then(() => turn, () => {})])
      .then(() => plain.connect(inner, { ...options, signal, expectNodeId: member.nodeId }));
    try {
      const winner = await Promise.any([direct, tunnelled]).catch(() => direct);
      if (winner.address === inner) hidden.add(member);
      else hidden.delete(member);
      for (const one of [direct, tunnelled]) {
        one.then((caller) => caller !== winner && caller.close(), () => {});
      }
      return winner;
    } finally {
      over.abort();
    }
  };
  return {
    connect: (address, options) =>
      connect(address, options).catch((error: unknown) => {
        tunnel().doubtPlan();
        throw error;
      }),
  };
}
