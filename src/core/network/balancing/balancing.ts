import type { PublishedServer, RealServer, VirtualServer } from "./balancer.ts";

/** How many virtual servers this node's load balancer has, and how many tasks are behind them. */
export interface Balancing {
  /** Counts for the services' virtual IP addresses, across all of the node's networks. */
  readonly services: Balanced;
  /** Counts for the published ports. */
  readonly ports: Balanced;
}

export interface Balanced {
  readonly servers: number;
  /** Number of tasks that get new connections. Their load balancer weight is 1. */
  readonly serving: number;
  /** Number of tasks that only keep their existing connections. Their load balancer weight is 0. */
  readonly draining: number;
  /** Number of virtual servers that refuse connections because they have no serving task. */
  readonly empty: number;
}

const NONE: Balanced = { servers: 0, serving: 0, draining: 0, empty: 0 };
export const NOTHING_BALANCED: Balancing = { services: NONE, ports: NONE };

export function countBalancing(
  { balancers, published }: {
    readonly balancers: readonly VirtualServer[];
    readonly published: readonly PublishedServer[];
  },
): Balancing {
  return { services: count(balancers), ports: count(published) };
}

function count(servers: readonly { readonly reals: readonly RealServer[] }[]): Balanced {
  let [serving, draining, empty] = [0, 0, 0];
  for (const { reals } of servers) {
    const here = reals.filter(({ weight }) => weight > 0).length;
    serving += here;
    draining += reals.length - here;
    if (here === 0) empty++;
  }
  return { servers: servers.length, serving, draining, empty };
}
