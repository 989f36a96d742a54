import type { Entries } from "../verb.ts";

export const CONFIG: Entries = {
  create: { summary: "Create a config", load: () => import("./create.ts") },
  ls: { summary: "List configs", aliases: ["list"], load: () => import("./ls.ts") },
  inspect: { summary: "Show configs in detail", load: () => import("./inspect.ts") },
  update: {
    summary: "Change a config's data or labels",
    load: () => import("./update.ts"),
  },
  rm: { summary: "Remove configs", aliases: ["remove"], load: () => import("./rm.ts") },
};
