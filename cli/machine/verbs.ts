import type { Entries } from "../verb.ts";

export const MACHINE: Entries = {
  add: {
    summary: "Install fleet on a machine and join it to the cluster",
    load: () => import("./add.ts"),
  },
  ls: {
    summary: "List the cluster's machines",
    load: () => import("./ls.ts"),
  },
  ssh: {
    summary: "Log in to a machine, or run a command on it",
    load: () => import("./login.ts"),
  },
  env: {
    summary: "Print the variables that point fleet at a machine",
    load: () => import("./env.ts"),
  },
  rm: {
    summary: "Remove a machine from its cluster",
    load: () => import("./rm.ts"),
  },
};
