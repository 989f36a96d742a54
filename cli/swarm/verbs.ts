import type { Entries } from "../verb.ts";

/**
 * Cluster-wide verbs. They are available at the top level and, as in Docker's client, under
 * `swarm`.
 */
export const CLUSTER: Entries = {
  init: { summary: "Start a new cluster on this node", load: () => import("./init.ts") },
  join: { summary: "Join this node to a cluster", load: () => import("./join.ts") },
  "join-token": {
    summary: "Show or rotate the join tokens",
    load: () => import("./join_token.ts"),
  },
  leave: { summary: "Remove this node from its cluster", load: () => import("./leave.ts") },
  update: { summary: "Change the cluster's settings", load: () => import("./update.ts") },
  unlock: { summary: "Unlock this manager", load: () => import("./unlock.ts") },
  "unlock-key": {
    summary: "Show or rotate the unlock key",
    load: () => import("./unlock_key.ts"),
  },
  ca: { summary: "Show or rotate the root CA", load: () => import("./ca.ts") },
};
