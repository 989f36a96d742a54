import type { Entries } from "../verb.ts";

export const SERVICE: Entries = {
  create: { summary: "Create a service", load: () => import("./create.ts") },
  ls: { summary: "List services", aliases: ["list"], load: () => import("./ls.ts") },
  ps: { summary: "List the tasks of services", load: () => import("./ps.ts") },
  inspect: { summary: "Show services in detail", load: () => import("./inspect.ts") },
  logs: { summary: "Show the logs of a service or task", load: () => import("./logs.ts") },
  exec: {
    summary: "Run a command in a container on any node",
    load: () => import("./exec.ts"),
  },
  scale: {
    summary: "Change the number of replicas of services",
    load: () => import("./scale.ts"),
  },
  update: { summary: "Change a service", load: () => import("./update.ts") },
  rollback: {
    summary: "Return a service to its previous spec",
    load: () => import("./rollback.ts"),
  },
  rebalance: {
    summary: "Spread the running tasks of services evenly",
    load: () => import("./rebalance.ts"),
  },
  rm: { summary: "Remove services", aliases: ["remove"], load: () => import("./rm.ts") },
};
