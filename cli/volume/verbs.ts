import type { Entries } from "../verb.ts";

export const VOLUME: Entries = {
  ls: {
    summary: "List the volumes of all nodes",
    aliases: ["list"],
    load: () => import("./ls.ts"),
  },
  inspect: { summary: "Show volumes in detail", load: () => import("./inspect.ts") },
  move: {
    summary: "Move a volume's data, and the tasks that use it, to another node",
    load: () => import("./move.ts"),
  },
  update: {
    summary: "Set copies on other nodes, and backups",
    load: () => import("./update.ts"),
  },
  "use-copy": {
    summary: "Start from the copy of data whose node is lost",
    load: () => import("./use_copy.ts"),
  },
  repository: {
    summary: "Show or set where backups go",
    load: () => import("./repository.ts"),
  },
  backup: { summary: "Back up volumes now", load: () => import("./backup.ts") },
  snapshots: {
    summary: "List the backups of volumes",
    load: () => import("./snapshots.ts"),
  },
  restore: {
    summary: "Restore volumes from their backups or old data",
    load: () => import("./restore.ts"),
  },
  check: {
    summary: "Check that backups can be read",
    load: () => import("./check.ts"),
  },
  repair: { summary: "Repair a damaged backup repository", load: () => import("./repair.ts") },
  reset: {
    summary: "Start empty instead of waiting for data",
    load: () => import("./reset.ts"),
  },
  rm: {
    summary: "Remove volumes with their data",
    aliases: ["remove"],
    load: () => import("./rm.ts"),
  },
  prune: {
    summary: "Remove old data",
    load: () => import("./prune.ts"),
  },
};
