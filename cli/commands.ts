import type { Entries } from "./verb.ts";
import { COMPOSE } from "./compose/verbs.ts";
import { CONFIG } from "./config/verbs.ts";
import { CONTEXT } from "./context/verbs.ts";
import { DOMAIN, DOMAIN_NOTES } from "./domain/verbs.ts";
import { FLOATING } from "./floating/verbs.ts";
import { IMAGE } from "./image/verbs.ts";
import { IMPORT } from "./import/verbs.ts";
import { LAB } from "./lab/verbs.ts";
import { MACHINE } from "./machine/verbs.ts";
import { NETWORK } from "./network/verbs.ts";
import { NODE } from "./node/verbs.ts";
import { NOTIFY } from "./notify/verbs.ts";
import { POLICY } from "./policy/verbs.ts";
import { REGISTRY } from "./registry/verbs.ts";
import { REPO } from "./repo/verbs.ts";
import { SCHEDULE, SCHEDULE_NOTES } from "./schedule/verbs.ts";
import { SECRET } from "./secret/verbs.ts";
import { SERVICE } from "./service/verbs.ts";
import { STACK, STACK_NOTES } from "./stack/verbs.ts";
import { CLUSTER } from "./swarm/verbs.ts";
import { TASK } from "./task/verbs.ts";
import { TOKEN } from "./token/verbs.ts";
import { UI } from "./ui/verbs.ts";
import { USER } from "./user/verbs.ts";
import { VOLUME } from "./volume/verbs.ts";

/** Top-level commands for everyday use, such as `fleet run` and `fleet stop`. */
const EVERYDAY: Entries = {
  up: {
    summary: "Run this folder's compose project on the cluster",
    load: () => import("./project/up.ts"),
  },
  down: {
    summary: "Remove this folder's compose project, and keep its data",
    load: () => import("./project/down.ts"),
  },
  compose: {
    summary: "Run the commands of Docker Compose on the cluster",
    verbs: COMPOSE,
    group: async () => (await import("./compose/group.ts")).define,
    failsWith: 1,
  },
  eject: {
    summary: "Hand this folder's project back to Docker Compose, with its data",
    load: () => import("./project/eject.ts"),
  },
  status: {
    summary: "Show each app, and what happens if its machine dies",
    load: () => import("./status/status.ts"),
  },
  ps: { summary: "List the tasks of all nodes", load: () => import("./everyday/list.ts") },
  logs: {
    summary: "Show the logs of services, stacks or this folder's project",
    load: () => import("./everyday/logs.ts"),
  },
  run: {
    summary: "Run an image as a service with one task",
    load: () => import("./everyday/run.ts"),
  },
  stop: {
    summary: "Stop services without removing them",
    load: () => import("./everyday/stop.ts"),
  },
  start: { summary: "Start stopped services", load: () => import("./everyday/start.ts") },
  restart: {
    summary: "Restart services, starting new tasks first",
    load: () => import("./everyday/restart.ts"),
  },
  exec: {
    summary: "Run a command in a container on any node",
    load: () => import("./service/exec.ts"),
  },
  ssh: {
    summary: "Log in to a node, or run a command on it",
    load: () => import("./machine/login.ts"),
  },
  diagnose: {
    summary: "Show the tasks, failures, health and logs of an app or a service",
    load: () => import("./everyday/diagnose.ts"),
  },
  promote: { summary: "Make nodes managers", load: () => import("./node/promote.ts") },
  demote: { summary: "Make managers workers", load: () => import("./node/demote.ts") },
};

const RECOVERY: Entries = {
  backup: {
    summary: "Write the cluster's state to an encrypted file",
    load: () => import("./recovery/backup.ts"),
  },
  restore: {
    summary: "Restore a cluster and its apps from a backup",
    load: () => import("./recovery/restore.ts"),
  },
  address: {
    summary: "Change the address of the only manager",
    load: () => import("./swarm/address.ts"),
  },
  recover: {
    summary: "Recover a cluster that has lost its majority",
    load: () => import("./recovery/recover.ts"),
  },
};

/**
 * The top-level commands. The verbs of a noun are in the `verbs.ts` of its folder. The file of a
 * verb is loaded only when the verb is needed.
 */
export const COMMANDS: Entries = {
  ...CLUSTER,
  info: { summary: "Show this node and its cluster", load: () => import("./info.ts") },
  events: { summary: "Show events as they happen", load: () => import("./events.ts") },
  stats: {
    summary: "Show the CPU, memory and disk of apps and nodes",
    load: () => import("./stats.ts"),
  },
  history: {
    summary: "Show the deployments, crashes and backups of apps",
    load: () => import("./history.ts"),
  },
  audit: { summary: "Show who changed what", load: () => import("./audit.ts") },
  ui: {
    summary: "Print a link to the dashboard, or turn it on",
    load: () => import("./ui/link.ts"),
    verbs: UI,
  },
  ...EVERYDAY,
  node: { summary: "Manage nodes", verbs: NODE },
  service: { summary: "Manage services", verbs: SERVICE },
  schedule: {
    summary: "Show the jobs that run on a schedule",
    verbs: SCHEDULE,
    notes: SCHEDULE_NOTES,
  },
  stack: { summary: "Manage stacks", verbs: STACK, notes: STACK_NOTES },
  notify: { summary: "Get a message when something breaks", verbs: NOTIFY },
  repo: { summary: "Deploy stacks from Git", verbs: REPO },
  domain: { summary: "Reach services by name, over HTTPS", verbs: DOMAIN, notes: DOMAIN_NOTES },
  floating: { summary: "Reach the cluster at one address on its LAN", verbs: FLOATING },
  image: { summary: "Manage images without a registry", verbs: IMAGE },
  volume: { summary: "Manage the data of services", verbs: VOLUME },
  registry: { summary: "Manage logins for registries", verbs: REGISTRY },
  secret: { summary: "Manage secrets", verbs: SECRET },
  config: { summary: "Manage configs", verbs: CONFIG },
  network: { summary: "Manage networks", verbs: NETWORK },
  token: { summary: "Manage join tokens that expire", verbs: TOKEN },
  user: { summary: "Manage people's accounts and API tokens", verbs: USER },
  policy: { summary: "Manage what the cluster allows and automates", verbs: POLICY },
  task: { summary: "Inspect tasks", verbs: TASK },
  import: { summary: "Import services from a Docker Swarm", verbs: IMPORT },
  swarm: { summary: "Manage the cluster with Docker's command names", verbs: CLUSTER },
  context: { summary: "Manage saved clusters", local: true, verbs: CONTEXT },
  machine: { summary: "Manage machines over SSH", verbs: MACHINE },
  ...RECOVERY,
  doctor: {
    summary: "Find problems and suggest fixes",
    load: () => import("./doctor/doctor.ts"),
  },
  upgrade: {
    summary: "Upgrade nodes to another version",
    load: () => import("./upgrade/upgrade.ts"),
  },
  agent: { summary: "Run this node's agent", local: true, load: () => import("./agent.ts") },
  lab: { summary: "Manage Docker hosts for testing on this machine", local: true, verbs: LAB },
  completion: {
    summary: "Print a shell completion script",
    local: true,
    load: () => import("./completion/completion.ts"),
  },
  man: { summary: "Write the manual pages", local: true, load: () => import("./man/man.ts") },
  version: { summary: "Show the version", local: true, load: () => import("./version.ts") },
};
