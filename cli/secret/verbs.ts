import type { Entries } from "../verb.ts";

export const SECRET: Entries = {
  create: { summary: "Create a secret", load: () => import("./create.ts") },
  ls: { summary: "List secrets", aliases: ["list"], load: () => import("./ls.ts") },
  inspect: {
    summary: "Show secrets in detail, without their data",
    load: () => import("./inspect.ts"),
  },
  update: {
    summary: "Change a secret's data or labels",
    load: () => import("./update.ts"),
  },
  rm: { summary: "Remove secrets", aliases: ["remove"], load: () => import("./rm.ts") },
};
