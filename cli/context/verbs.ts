import type { Entries } from "../verb.ts";

export const CONTEXT: Entries = {
  create: {
    summary: "Save a cluster's address under a name",
    load: () => import("./create.ts"),
  },
  ls: { summary: "List contexts", aliases: ["list"], load: () => import("./ls.ts") },
  use: { summary: "Set the cluster that commands talk to", load: () => import("./use.ts") },
  show: { summary: "Print the current context", load: () => import("./show.ts") },
  rm: { summary: "Remove contexts", aliases: ["remove"], load: () => import("./rm.ts") },
};
