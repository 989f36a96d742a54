import type { Entries } from "../verb.ts";

export const REGISTRY: Entries = {
  login: {
    summary: "Give all nodes a login for a registry",
    load: () => import("./login.ts"),
  },
  ls: {
    summary: "List registry logins",
    load: () => import("./ls.ts"),
  },
  logout: { summary: "Remove a registry login", load: () => import("./logout.ts") },
};
