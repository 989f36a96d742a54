import type { ApiNode } from "../../src/client/api_types.ts";
import type { ApiClient, Query } from "../../src/client/client.ts";
import { hostname } from "../../src/client/nodes.ts";

/** Version information that a node reports about itself. */
export interface About {
  readonly Version: string;
  readonly Commit: string;
  readonly TimeMs: number;
  readonly Trial: boolean;
  readonly RolledBack: string;
}

/** The requests that the upgrade sends to one node. */
export type Ask = {
  about(): Promise<About>;
  upgrade(query: Query): Promise<{ From: string; To: string; Warning?: string }>;
};

export function askNode(client: ApiClient, id: string | undefined): Ask {
  const base = id === undefined ? "/fleet/self" : `/fleet/nodes/${id}`;
  return {
    about: () => client.get(`${base}/about`),
    upgrade: (query) => client.post(`${base}/upgrade`, { query }),
  };
}

/**
 * Sorts workers first, then managers, and the leader last, so that the leader changes only once.
 */
export function upgradeOrder(nodes: readonly ApiNode[]): ApiNode[] {
  const rank = ({ ManagerStatus }: ApiNode) => !ManagerStatus ? 0 : ManagerStatus.Leader ? 2 : 1;
  return nodes.toSorted((a, b) => rank(a) - rank(b) || hostname(a).localeCompare(hostname(b)));
}
