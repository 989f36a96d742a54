import type { Entry } from "./verb.ts";
import { COMPOSE } from "./compose/verbs.ts";
import { NOTIFY } from "./notify/verbs.ts";
import { REPO } from "./repo/verbs.ts";

type Entries = Readonly<Record<string, Entry>>;

/**
 * Cluster-wide verbs. They are available at the top level and, as in Docker's client, under
 * `swarm`.
 */
const CLUSTER: Entries = {
  init: { summary: "Start a new cluster on this node", load: () => import("./swarm/init.ts") },
  join: { summary: "Join this node to a cluster", load: () => import("./swarm/join.ts") },
  "join-token": {
    summary: "Show or rotate the join tokens",
    load: () => import("./swarm/join_token.ts"),
  },
  leave: { summary: "Remove this node from its cluster", load: () => import("./swarm/leave.ts") },
  update: { summary: "Change the cluster's settings", load: () => import("./swarm/update.ts") },
  unlock: { summary: "Unlock this manager", load: () => import("./swarm/unlock.ts") },
  "unlock-key": {
    summary: "Show or rotate the unlock key",
    load: () => import("./swarm/unlock_key.ts"),
  },
  ca: { summary: "Show or rotate the root CA", load: () => import("./swarm/ca.ts") },
};

const NODE: Entries = {
  ls: { summary: "List nodes", aliases: ["list"], load: () => import("./node/ls.ts") },
  inspect: { summary: "Show nodes in detail", load: () => import("./node/inspect.ts") },
  ps: { summary: "List the tasks of nodes", load: () => import("./node/ps.ts") },
  update: { summary: "Change a node", load: () => import("./node/update.ts") },
  drain: { summary: "Move a node's tasks elsewhere", load: () => import("./node/drain.ts") },
  rebalance: {
    summary: "Move running tasks to a node to even out the spread",
    load: () => import("./node/rebalance.ts"),
  },
  promote: { summary: "Make nodes managers", load: () => import("./node/promote.ts") },
  demote: { summary: "Make managers workers", load: () => import("./node/demote.ts") },
  rename: { summary: "Rename a node", load: () => import("./node/rename.ts") },
  rm: { summary: "Remove nodes", aliases: ["remove"], load: () => import("./node/rm.ts") },
};

const SERVICE: Entries = {
  create: { summary: "Create a service", load: () => import("./service/create.ts") },
  ls: { summary: "List services", aliases: ["list"], load: () => import("./service/ls.ts") },
  ps: { summary: "List the tasks of services", load: () => import("./service/ps.ts") },
  inspect: { summary: "Show services in detail", load: () => import("./service/inspect.ts") },
  logs: { summary: "Show the logs of a service or task", load: () => import("./service/logs.ts") },
  exec: {
    summary: "Run a command in a container on any node",
    load: () => import("./service/exec.ts"),
  },
  scale: {
    summary: "Change the number of replicas of services",
    load: () => import("./service/scale.ts"),
  },
  update: { summary: "Change a service", load: () => import("./service/update.ts") },
  rollback: {
    summary: "Return a service to its previous spec",
    load: () => import("./service/rollback.ts"),
  },
  rebalance: {
    summary: "Spread the running tasks of services evenly",
    load: () => import("./service/rebalance.ts"),
  },
  rm: { summary: "Remove services", aliases: ["remove"], load: () => import("./service/rm.ts") },
};

const SCHEDULE: Entries = {
  ls: {
    summary: "List scheduled services with their last and next runs",
    aliases: ["list"],
    load: () => import("./schedule/ls.ts"),
  },
};

const STACK: Entries = {
  deploy: {
    summary: "Deploy or update a stack",
    aliases: ["up"],
    load: () => import("./stack/deploy.ts"),
  },
  diff: { summary: "Show what a deployment would change", load: () => import("./stack/diff.ts") },
  ls: { summary: "List stacks", aliases: ["list"], load: () => import("./stack/ls.ts") },
  ps: { summary: "List the tasks of a stack", load: () => import("./stack/ps.ts") },
  services: { summary: "List the services of a stack", load: () => import("./stack/services.ts") },
  config: { summary: "Show the merged compose files", load: () => import("./stack/config.ts") },
  export: {
    summary: "Print the compose file of a running stack",
    load: () => import("./stack/export.ts"),
  },
  outdated: {
    summary: "List the services that have newer images or versions",
    load: () => import("./stack/outdated.ts"),
  },
  update: {
    summary: "Take newer images safely: if they fail, the old version and its data come back",
    load: () => import("./stack/update.ts"),
  },
  history: {
    summary: "List the compose files that a stack was deployed from, or print one",
    load: () => import("./stack/history.ts"),
  },
  edit: {
    summary: "Change the compose file that the cluster keeps, and deploy it",
    load: () => import("./stack/edit.ts"),
  },
  cancel: {
    summary: "Stop the work that is under way on a stack",
    load: () => import("./stack/cancel.ts"),
  },
  rollback: {
    summary: "Deploy an earlier compose file of a stack again",
    load: () => import("./stack/rollback.ts"),
  },
  backup: {
    summary: "Back up all data of stacks at one moment, now or on a schedule",
    load: () => import("./stack/backup.ts"),
  },
  backups: { summary: "List the backups of stacks", load: () => import("./stack/backups.ts") },
  restore: {
    summary: "Bring back a stack's data and its version from a backup",
    load: () => import("./stack/restore.ts"),
  },
  move: {
    summary: "Move all data of a stack, and its services, to a node",
    load: () => import("./stack/move.ts"),
  },
  rm: {
    summary: "Remove stacks",
    aliases: ["remove", "down"],
    load: () => import("./stack/rm.ts"),
  },
};

const DOMAIN: Entries = {
  ls: {
    summary: "List the names under which browsers reach services",
    aliases: ["list"],
    load: () => import("./domain/ls.ts"),
  },
  set: {
    summary: "Change who signs certificates, and what the proxy does",
    load: () => import("./domain/set.ts"),
  },
  certificate: {
    summary: "Use a certificate of your own for a domain",
    load: () => import("./domain/certificate.ts"),
  },
  retry: {
    summary: "Order a domain's certificate again now",
    load: () => import("./domain/retry.ts"),
  },
  root: {
    summary: "Print the root for names that no public authority signs",
    load: () => import("./domain/root.ts"),
  },
};

const FLOATING: Entries = {
  add: {
    summary: "Give the cluster an address that a healthy node holds",
    load: () => import("./floating/add.ts"),
  },
  ls: {
    summary: "List floating addresses and their nodes",
    aliases: ["list"],
    load: () => import("./floating/ls.ts"),
  },
  rm: {
    summary: "Remove floating addresses",
    aliases: ["remove"],
    load: () => import("./floating/rm.ts"),
  },
};

const IMAGE: Entries = {
  push: {
    summary: "Store an image of a Docker Engine in the cluster",
    load: () => import("./image/push.ts"),
  },
  ls: {
    summary: "List the images that the cluster stores",
    aliases: ["list"],
    load: () => import("./image/ls.ts"),
  },
  inspect: { summary: "Show images in detail", load: () => import("./image/inspect.ts") },
  rm: { summary: "Remove images", aliases: ["remove"], load: () => import("./image/rm.ts") },
  prune: { summary: "Remove images that nothing needs", load: () => import("./image/prune.ts") },
};

const VOLUME: Entries = {
  ls: {
    summary: "List the volumes of all nodes",
    aliases: ["list"],
    load: () => import("./volume/ls.ts"),
  },
  inspect: { summary: "Show volumes in detail", load: () => import("./volume/inspect.ts") },
  move: {
    summary: "Move a volume's data, and the tasks that use it, to another node",
    load: () => import("./volume/move.ts"),
  },
  update: {
    summary: "Set copies on other nodes, and backups",
    load: () => import("./volume/update.ts"),
  },
  "use-copy": {
    summary: "Start from the copy of data whose node is lost",
    load: () => import("./volume/use_copy.ts"),
  },
  repository: {
    summary: "Show or set where backups go",
    load: () => import("./volume/repository.ts"),
  },
  backup: { summary: "Back up volumes now", load: () => import("./volume/backup.ts") },
  snapshots: {
    summary: "List the backups of volumes",
    load: () => import("./volume/snapshots.ts"),
  },
  restore: {
    summary: "Restore volumes from their backups",
    load: () => import("./volume/restore.ts"),
  },
  check: {
    summary: "Check that backups of volumes can be read",
    load: () => import("./volume/check.ts"),
  },
  reset: {
    summary: "Start empty instead of waiting for data",
    load: () => import("./volume/reset.ts"),
  },
  rm: {
    summary: "Remove volumes with their data",
    aliases: ["remove"],
    load: () => import("./volume/rm.ts"),
  },
  prune: {
    summary: "Remove data that was set aside",
    load: () => import("./volume/prune.ts"),
  },
};

const REGISTRY: Entries = {
  login: {
    summary: "Give all nodes a login for a registry",
    load: () => import("./registry/login.ts"),
  },
  ls: {
    summary: "List registry logins",
    aliases: ["list"],
    load: () => import("./registry/ls.ts"),
  },
  logout: { summary: "Remove a registry login", load: () => import("./registry/logout.ts") },
};

const SECRET: Entries = {
  create: { summary: "Create a secret", load: () => import("./secret/create.ts") },
  ls: { summary: "List secrets", aliases: ["list"], load: () => import("./secret/ls.ts") },
  inspect: {
    summary: "Show secrets in detail, without their data",
    load: () => import("./secret/inspect.ts"),
  },
  update: {
    summary: "Change a secret's data or labels",
    load: () => import("./secret/update.ts"),
  },
  rm: { summary: "Remove secrets", aliases: ["remove"], load: () => import("./secret/rm.ts") },
};

const CONFIG: Entries = {
  create: { summary: "Create a config", load: () => import("./config/create.ts") },
  ls: { summary: "List configs", aliases: ["list"], load: () => import("./config/ls.ts") },
  inspect: { summary: "Show configs in detail", load: () => import("./config/inspect.ts") },
  update: {
    summary: "Change a config's data or labels",
    load: () => import("./config/update.ts"),
  },
  rm: { summary: "Remove configs", aliases: ["remove"], load: () => import("./config/rm.ts") },
};

const TOKEN: Entries = {
  create: { summary: "Create a join token that expires", load: () => import("./token/create.ts") },
  ls: {
    summary: "List expiring join tokens",
    aliases: ["list"],
    load: () => import("./token/ls.ts"),
  },
  revoke: { summary: "Revoke tokens", load: () => import("./token/revoke.ts") },
};

const USER: Entries = {
  add: { summary: "Add a person", load: () => import("./user/add.ts") },
  ls: { summary: "List people", aliases: ["list"], load: () => import("./user/ls.ts") },
  set: { summary: "Change a person's role or stacks", load: () => import("./user/set.ts") },
  rm: { summary: "Remove people", aliases: ["remove"], load: () => import("./user/rm.ts") },
  password: { summary: "Set a person's password", load: () => import("./user/password.ts") },
  "reset-factor": {
    summary: "Remove a person's second factor",
    load: () => import("./user/reset_factor.ts"),
  },
  token: {
    summary: "Manage tokens for programs",
    verbs: {
      create: {
        summary: "Create a token that expires",
        load: () => import("./user/token/create.ts"),
      },
      ls: { summary: "List tokens", aliases: ["list"], load: () => import("./user/token/ls.ts") },
      rm: {
        summary: "Remove tokens",
        aliases: ["remove"],
        load: () => import("./user/token/rm.ts"),
      },
    },
  },
  session: {
    summary: "Manage logins to the dashboard",
    aliases: ["sessions"],
    verbs: {
      ls: {
        summary: "List sessions",
        aliases: ["list"],
        load: () => import("./user/session/ls.ts"),
      },
      end: { summary: "Log people out", load: () => import("./user/session/end.ts") },
    },
  },
  "sign-on": {
    summary: "Log in with an OpenID Connect provider",
    verbs: {
      set: { summary: "Set the provider", load: () => import("./user/sign_on/set.ts") },
      show: { summary: "Show the provider", load: () => import("./user/sign_on/show.ts") },
      rm: {
        summary: "Remove the provider",
        aliases: ["remove"],
        load: () => import("./user/sign_on/rm.ts"),
      },
    },
  },
};

const POLICY: Entries = {
  show: { summary: "Show fleet's own settings", load: () => import("./policy/show.ts") },
  set: { summary: "Change fleet's own settings", load: () => import("./policy/set.ts") },
};

const NETWORK: Entries = {
  create: { summary: "Create a network", load: () => import("./network/create.ts") },
  ls: { summary: "List networks", aliases: ["list"], load: () => import("./network/ls.ts") },
  inspect: { summary: "Show networks in detail", load: () => import("./network/inspect.ts") },
  rm: { summary: "Remove networks", aliases: ["remove"], load: () => import("./network/rm.ts") },
  wireguard: {
    summary: "Connect the nodes by WireGuard, also behind NAT",
    verbs: {
      on: {
        summary: "Carry traffic between nodes over WireGuard",
        load: () => import("./network/wireguard/on.ts"),
      },
      status: {
        summary: "Show the path between each pair of nodes",
        load: () => import("./network/wireguard/status.ts"),
      },
      off: {
        summary: "Go back to the machines' own network",
        load: () => import("./network/wireguard/off.ts"),
      },
    },
  },
  renumber: {
    summary: "Give a network in use another or a larger subnet",
    load: () => import("./network/renumber.ts"),
  },
  "rotate-keys": {
    summary: "Rotate the keys of encrypted networks now",
    load: () => import("./network/rotate_keys.ts"),
  },
};

const CONTEXT: Entries = {
  create: {
    summary: "Save a cluster's address under a name",
    load: () => import("./context/create.ts"),
  },
  ls: { summary: "List contexts", aliases: ["list"], load: () => import("./context/ls.ts") },
  use: { summary: "Set the cluster that commands talk to", load: () => import("./context/use.ts") },
  show: { summary: "Print the current context", load: () => import("./context/show.ts") },
  rm: { summary: "Remove contexts", aliases: ["remove"], load: () => import("./context/rm.ts") },
};

const MACHINE: Entries = {
  add: {
    summary: "Install fleet on a machine and join it to the cluster",
    load: () => import("./machine/add.ts"),
  },
  ls: {
    summary: "List the cluster's machines",
    aliases: ["list"],
    load: () => import("./machine/ls.ts"),
  },
  ssh: {
    summary: "Log in to a machine, or run a command on it",
    load: () => import("./machine/login.ts"),
  },
  env: {
    summary: "Print the variables that point fleet at a machine",
    load: () => import("./machine/env.ts"),
  },
  rm: {
    summary: "Remove a machine from its cluster",
    aliases: ["remove"],
    load: () => import("./machine/rm.ts"),
  },
};

const UI: Entries = {
  enable: {
    summary: "Serve the dashboard on all managers, over HTTPS",
    load: () => import("./ui/enable.ts"),
  },
  status: { summary: "Show where the dashboard is served", load: () => import("./ui/status.ts") },
  disable: { summary: "Stop serving the dashboard", load: () => import("./ui/disable.ts") },
};

const TASK: Entries = {
  inspect: { summary: "Show tasks in detail", load: () => import("./task/inspect.ts") },
};

const IMPORT: Entries = {
  swarm: {
    summary: "Copy the services of a Docker Swarm to this cluster",
    load: () => import("./import/swarm.ts"),
  },
};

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
  ps: { summary: "List the tasks of all nodes", load: () => import("./everyday/list.ts") },
  list: { summary: "The same as ps", hidden: true, load: () => import("./everyday/list.ts") },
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
    summary: "Show a service's tasks, failures, health and logs",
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

const LAB: Entries = {
  up: { summary: "Start Docker hosts on this machine", load: () => import("./lab/up.ts") },
  status: { summary: "List the hosts of a lab", load: () => import("./lab/status.ts") },
  env: {
    summary: "Print the variables that point clients at a host",
    load: () => import("./lab/env.ts"),
  },
  exec: { summary: "Run a command on a host", load: () => import("./lab/exec.ts") },
  cut: { summary: "Cut the network between two hosts", load: () => import("./lab/cut.ts") },
  heal: { summary: "Restore the network between hosts", load: () => import("./lab/heal.ts") },
  net: { summary: "Add delay or packet loss to the network", load: () => import("./lab/net.ts") },
  address: {
    summary: "Give a host or router another address",
    load: () => import("./lab/address.ts"),
  },
  kill: { summary: "Cut the power of a host", load: () => import("./lab/kill.ts") },
  start: { summary: "Start a killed host again", load: () => import("./lab/start.ts") },
  pause: { summary: "Freeze a host", load: () => import("./lab/pause.ts") },
  resume: { summary: "Resume a paused host", load: () => import("./lab/resume.ts") },
  demo: { summary: "Show a cluster losing a host", load: () => import("./lab/demo.ts") },
  open: { summary: "Print a link to a host's dashboard", load: () => import("./lab/open.ts") },
  down: { summary: "Stop and remove a lab", load: () => import("./lab/down.ts") },
};

/** Every command. The file of a verb is loaded only when the verb is needed. */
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
  schedule: { summary: "Show what runs on a schedule", verbs: SCHEDULE },
  stack: { summary: "Manage stacks", verbs: STACK },
  notify: { summary: "Get a message when something breaks", verbs: NOTIFY },
  repo: { summary: "Deploy stacks from Git", verbs: REPO },
  domain: { summary: "Reach services by name, over HTTPS", verbs: DOMAIN },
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
