import type { Entries } from "../verb.ts";

export const STACK_NOTES = `To rename an app, deploy it under the new name with its old volumes:
  1. In the compose file, set "name: NEW". Give each of the app's volumes its
     present name from fleet volume ls, or the app starts with empty ones:
       volumes: {data: {name: OLD_data, external: true}}
     Also add and mount those that the file lacks, such as OLD_db.var.lib.mysql.
  2. Run fleet stack rm OLD, which keeps the data, and then fleet up.
  3. Repeat what you had set by command: schedules and the standby.
To rename only its folder, set "name: OLD" in the compose file first.`;

export const STACK: Entries = {
  deploy: {
    summary: "Deploy or update a stack",
    aliases: ["up"],
    load: () => import("./deploy.ts"),
  },
  diff: { summary: "Show what a deployment would change", load: () => import("./diff.ts") },
  ls: { summary: "List stacks", aliases: ["list"], load: () => import("./ls.ts") },
  ps: { summary: "List the tasks of a stack", load: () => import("./ps.ts") },
  services: { summary: "List the services of a stack", load: () => import("./services.ts") },
  config: { summary: "Show the merged compose files", load: () => import("./config.ts") },
  export: {
    summary: "Print the compose file of a running stack",
    load: () => import("./export.ts"),
  },
  outdated: {
    summary: "List the services that have newer images or versions",
    load: () => import("./outdated.ts"),
  },
  update: {
    summary: "Take newer images safely: if they fail, the old version and its data come back",
    load: () => import("./update.ts"),
  },
  history: {
    summary: "List the compose files that a stack was deployed from, or print one",
    load: () => import("./history.ts"),
  },
  checkout: {
    summary: "Write the files of a stack's project into a folder",
    load: () => import("./checkout.ts"),
  },
  clone: {
    summary: "Make a sealed copy of a stack with its data, to try changes on",
    load: () => import("./clone.ts"),
  },
  open: {
    summary: "Let a sealed clone reach the internet and your network",
    load: () => import("./open.ts"),
  },
  edit: {
    summary: "Change the compose file that the cluster keeps, and deploy it",
    load: () => import("./edit.ts"),
  },
  cancel: {
    summary: "Stop the work that is under way on a stack",
    load: () => import("./cancel.ts"),
  },
  rollback: {
    summary: "Deploy an earlier compose file of a stack again",
    load: () => import("./rollback.ts"),
  },
  backup: {
    summary: "Back up all data of stacks at one moment, now or on a schedule",
    load: () => import("./backup.ts"),
  },
  backups: {
    summary: "List the backups of stacks, or the files in one",
    load: () => import("./backups.ts"),
  },
  restore: {
    summary: "Bring back a stack, or one of its files, from a backup",
    load: () => import("./restore.ts"),
  },
  move: {
    summary: "Move all data of a stack, and its services, to a node",
    load: () => import("./move.ts"),
  },
  standby: {
    summary: "Keep stacks ready on another node, which takes over if theirs is lost",
    load: () => import("./standby.ts"),
  },
  failover: {
    summary: "Start the stacks of a lost machine from their standby copies",
    load: () => import("./failover.ts"),
  },
  home: {
    summary: "Bring the stacks that are away back to their own machines",
    load: () => import("./home.ts"),
  },
  rm: {
    summary: "Remove stacks, and with --volumes their data",
    aliases: ["remove", "down"],
    load: () => import("./rm.ts"),
  },
};
