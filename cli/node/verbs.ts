import type { Entries } from "../verb.ts";

export const NODE: Entries = {
  ls: { summary: "List nodes", aliases: ["list"], load: () => import("./ls.ts") },
  inspect: { summary: "Show nodes in detail", load: () => import("./inspect.ts") },
  ps: { summary: "List the tasks of nodes", load: () => import("./ps.ts") },
  update: { summary: "Change a node", load: () => import("./update.ts") },
  drain: { summary: "Move a node's tasks elsewhere", load: () => import("./drain.ts") },
  rebalance: {
    summary: "Move running tasks to a node to even out the spread",
    load: () => import("./rebalance.ts"),
  },
  promote: { summary: "Make nodes managers", load: () => import("./promote.ts") },
  demote: { summary: "Make managers workers", load: () => import("./demote.ts") },
  rename: { summary: "Rename a node", load: () => import("./rename.ts") },
  rm: { summary: "Remove nodes", aliases: ["remove"], load: () => import("./rm.ts") },
};
