import type { Entries } from "../verb.ts";

export const TOKEN: Entries = {
  create: { summary: "Create a join token that expires", load: () => import("./create.ts") },
  ls: {
    summary: "List expiring join tokens",
    load: () => import("./ls.ts"),
  },
  revoke: { summary: "Revoke tokens", load: () => import("./revoke.ts") },
};
