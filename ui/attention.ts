import type {
  CertificateRow,
  ClusterRow,
  NodeRow,
  RepoRow,
  ServiceRow,
  TaskRow,
  VolumeRow,
} from "../src/api/ui/rows.ts";
import { dataAdvice } from "../src/features/volumes/model/data_waits.ts";
import type { Role } from "../src/model/roles.ts";

/** A task counts as recovered when it has run this long after a failure. */
const STEADY_MS = 10_000;
/**
 * How long a failure counts as recent. After a recent failure, the slot's new task must run for
 * `STEADY_MS` before the slot counts as recovered.
 */
const SERIES_MS = 120_000;
/** Matches ids in error messages. These ids differ between tasks that fail for the same cause. */
const IDS = /\b[0-9a-f]{12,64}\b|\b[0-9a-z]{25}\b/g;

const DOWN = "down";

/** An object that a problem affects, such as a node or a service, with a link to its page. */
export interface Place {
  readonly page: string;
  readonly name: string;
}

/** A key that is unique among the objects that a problem affects. */
export const keyOfPlace = ({ page, name }: Place): string => `${page} ${name}`;

export interface Action {
  readonly label: string;
  readonly page: string;
  /** The lowest role that may use the action. */
  readonly role: Role;
  /**
   * The stack that contains the affected service. It is needed for the permission check, because a
   * role can be limited to certain stacks.
   */
  readonly stack?: string;
}

/** A problem that needs attention: a single cause, and all the objects that it affects. */
export interface Problem {
  readonly key: string;
  readonly title: string;
  /** The reason for the problem. If the cluster reports a reason, its message is used verbatim. */
  readonly sentence: string;
  readonly advice: string;
  readonly places: readonly Place[];
  /** The number of tasks that do not run because of this problem. */
  readonly tasks: number;
  readonly actions: readonly Action[];
  /** Id of a failed task whose last log lines may explain the failure; empty if there is none. */
  readonly logOf: string;
}

export interface ClusterState {
  readonly cluster: ClusterRow | undefined;
  readonly nodes: readonly NodeRow[];
  readonly services: readonly ServiceRow[];
  readonly volumes: readonly VolumeRow[];
  readonly repos: readonly RepoRow[];
  readonly certificates: readonly CertificateRow[];
  /** Tasks by service, with the newest task of a slot first. */
  readonly tasks: ReadonlyMap<string, readonly TaskRow[]>;
}

/**
 * Returns all current problems, one per cause. Problems of managers and nodes come first, then
 * those of volumes, domains and Git repositories, and last those of services.
 */
export function needsAttention(state: ClusterState, now: number): readonly Problem[] {
  const found = new Map<string, Problem>();
  const add = (problem: Problem) => {
    const known = found.get(problem.key);
    found.set(problem.key, known ? joined(known, problem) : problem);
  };
  for (const problem of ofManagers(state)) add(problem);
  const ofNodes = state.nodes.flatMap((node) => [...ofNode(node, state.cluster)]);
  for (const problem of ofNodes) if (problem.key === DOWN) add(problem);
  for (const problem of ofNodes) if (problem.key !== DOWN) add(problem);
  for (const volume of state.volumes) for (const problem of ofVolume(volume, state)) add(problem);
  for (const row of state.certificates) for (const problem of ofDomain(row)) add(problem);
  for (const repo of state.repos) for (const problem of ofRepo(repo)) add(problem);
  const active = new Set(
    state.nodes.filter((node) => node.state === "ready" && node.availability === "active")
      .map(({ id }) => id),
  );
  const ofServices = state.services.flatMap((service) => [
    ...ofService(service, state.tasks.get(service.id) ?? [], { now, active }),
  ]);
  // The cause that affects the most tasks comes first.
  const grouped = Map.groupBy(ofServices, ({ key }) => key);
  for (const group of [...grouped.values()].sort((a, b) => total(b) - total(a))) {
    for (const problem of group) add(problem);
  }
  return [...found.values()];
}

function joined(a: Problem, b: Problem): Problem {
  // Deduplicate by both page and name. The page alone is not unique, because all volumes link to
  // the same page, as do all domains.
  const known = new Set(a.places.map(keyOfPlace));
  const places = [...a.places, ...b.places.filter((place) => !known.has(keyOfPlace(place)))];
  // Keep only the actions common to both problems. Any other action applies to just one object.
  const shared = new Set(b.actions.map(({ page }) => page));
  const actions = a.actions.filter(({ page }) => shared.has(page));
  return { ...a, places, actions, tasks: a.tasks + b.tasks, logOf: a.logOf || b.logOf };
}

function total(problems: readonly Problem[]): number {
  return problems.reduce((sum, { tasks }) => sum + tasks, 0);
}

function* ofManagers({ cluster, nodes }: ClusterState): Iterable<Problem> {
  if (!cluster || cluster.quorum) return;
  const gone = new Set(cluster.managers.filter((m) => !m.reachable).map(({ node }) => node));
  yield {
    key: "quorum",
    title: "No leader: nothing can be changed",
    sentence: cluster.tolerance,
    advice: "Start the managers that do not answer. Running tasks go on.",
    places: nodes.filter(({ id }) => gone.has(id)).map(placeOfNode),
    tasks: 0,
    actions: [],
    logOf: "",
  };
}

function* ofVolume(
  { id, without, problem }: VolumeRow,
  { nodes }: ClusterState,
): Iterable<Problem> {
  const own = { places: [{ page: "#/volumes", name: id }], tasks: 0, logOf: "" };
  const nameOf = (node: string) => nodes.find((row) => row.id === node)?.name ?? node;
  for (const { node, data } of without) {
    const isReady = nodes.some((row) => row.id === data && row.state === "ready");
    yield {
      ...own,
      key: `volume ${id} ${node}`,
      title: "A service runs without its data",
      sentence: `the data of volume ${id} is on ${nameOf(data)}, and its tasks started on ${
        nameOf(node)
      }`,
      advice: isReady
        ? "Move the data there. What was written since then is set aside."
        : `Bring ${nameOf(data)} back and move the data then, or restore a backup.`,
      actions: !isReady ? [] : [{
        label: "Move the data…",
        page: `#/volumes/move/${data}/${encodeURIComponent(id)}?to=${node}`,
        role: "administrator",
      }],
    };
  }
  if (problem !== "") {
    yield {
      ...own,
      key: `volume ${problem.replace(IDS, "…")}`,
      title: "A volume has no new copy or backup",
      sentence: problem,
      advice: "Its data is safe only as long as its node is.",
      actions: [{ label: "Volumes", page: "#/volumes", role: "viewer" }],
    };
  }
}

function* ofDomain({ name, problem }: CertificateRow): Iterable<Problem> {
  if (problem === "") return;
  yield {
    key: `domain ${problem}`,
    title: "A domain has no certificate that browsers trust",
    sentence: problem,
    advice: "It is tried again by itself, ever more rarely.",
    places: [{ page: "#/domains", name }],
    tasks: 0,
    actions: [{ label: "Order again…", page: `#/domains/retry/${name}`, role: "administrator" }],
    logOf: "",
  };
}

function* ofRepo({ name, troubles }: RepoRow): Iterable<Problem> {
  for (const { stack = "", text, waits } of troubles) {
    const page = stack === "" ? "#/stacks" : `#/stack/${stack}`;
    const places = [{ page, name: stack || name }];
    const own = { key: `repo ${name} ${stack}`, places, tasks: 0, logOf: "" };
    yield waits
      ? {
        ...own,
        key: `repo ${name} waits`,
        title: "Changes in Git wait for approval",
        sentence: `repo ${name} has a new commit`,
        advice: "See what changes, and agree.",
        actions: [{ label: "Approve…", page: `#/stacks/approve/${name}`, role: "administrator" }],
      }
      : {
        ...own,
        title: stack === ""
          ? "A Git repository is not followed"
          : "A stack from Git is not in step",
        sentence: text,
        advice: "The next commit is tried by itself.",
        actions: [{ label: "Try again…", page: `#/stacks/sync/${name}`, role: "administrator" }],
      };
  }
}

function* ofNode(node: NodeRow, cluster: ClusterRow | undefined): Iterable<Problem> {
  const own = { places: [placeOfNode(node)], tasks: 0, logOf: "" };
  const page = `#/node/${node.id}`;
  const member = cluster?.managers.find((manager) => manager.node === node.id);
  if (
    node.state === "down" || node.state === "disconnected" || cluster?.silent.includes(node.id)
  ) {
    yield {
      ...own,
      key: DOWN,
      title: "Node does not answer",
      sentence: node.message || "its agent has sent no sign of life",
      advice: "Start the machine, or its agent: systemctl start fleet. If it is gone for good, " +
        "remove the node.",
      actions: [{ label: "Remove node…", page: `${page}/remove`, role: "administrator" }],
    };
    // Skip the remaining checks: they use the node's own reports, which are outdated while it is
    // down.
    return;
  }
  if (member && !member.reachable && cluster?.quorum) {
    yield {
      ...own,
      key: "manager unreachable",
      title: "Manager is not reachable",
      sentence: "the other managers cannot reach its port for managers (2377)",
      advice: "Check the firewall between the managers, and the agent's log: journalctl -u fleet.",
      actions: [{ label: "Open node", page, role: "viewer" }],
    };
  }
  for (const sentence of new Set([node.overlayProblem, ...node.problems])) {
    if (sentence === "") continue;
    yield {
      ...own,
      key: `network ${sentence.replace(IDS, "…")}`,
      title: "Networks do not work on a node",
      sentence,
      advice: "Mend this on the node; its agent notices by itself.",
      actions: [{ label: "Open node", page, role: "viewer" }],
    };
  }
}

interface Circumstances {
  readonly now: number;
  /** Ids of the nodes that may run tasks. */
  readonly active: ReadonlySet<string>;
}

function* ofService(
  service: ServiceRow,
  tasks: readonly TaskRow[],
  circumstances: Circumstances,
): Iterable<Problem> {
  const own = { places: [{ page: `#/service/${service.id}`, name: service.name }] };
  const reasons = troubles(service, tasks, circumstances);
  if (service.update.endsWith("paused")) {
    const failed = reasons.find(({ error }) => error !== "") ??
      tasks.find((task) => isFailed(task) && task.spec === service.spec);
    const back = service.update === "paused" && service.canRollBack;
    yield {
      ...own,
      key: `paused ${service.id}`,
      title: service.update === "paused" ? "Update is paused" : "Rollback is paused",
      sentence: [service.updateMessage, failed?.error].filter(Boolean).join(": "),
      advice: back
        ? "Roll back, or update again with a spec that works."
        : "Update again with a spec that works.",
      tasks: reasons.length,
      actions: [...(back ? [rollBack(service)] : []), change(service)],
      logOf: failed?.container ? failed.id : "",
    };
    return;
  }
  for (const task of reasons) {
    const sentence = task.error || task.message || `${task.state} without a reason`;
    yield { ...own, tasks: 1, sentence, ...mending(service, task, sentence) };
  }
}

/** Returns the title, advice and actions to show for a task that is not running. */
function mending(
  service: ServiceRow,
  task: TaskRow,
  sentence: string,
): Pick<Problem, "key" | "title" | "advice" | "actions" | "logOf"> {
  const cause = sentence.replace(IDS, "…");
  const waits = task.state === "pending" ? dataAdvice(sentence) : undefined;
  if (waits) {
    return {
      key: `data ${waits.problem}`,
      title: "Tasks wait for their data",
      advice: waits.advice.replace(/^(?!fleet )./, (first) => first.toUpperCase()),
      actions: [{ label: "Volumes", page: "#/volumes", role: "viewer" }],
      logOf: "",
    };
  }
  if (task.state === "pending") {
    return {
      key: `pending ${cause}`,
      title: "Tasks wait for a node",
      advice: "Add a node, or change what the service asks of nodes.",
      actions: [{ label: "Nodes", page: "#/nodes", role: "viewer" }, change(service)],
      logOf: "",
    };
  }
  if (/No such image|cannot pull/i.test(sentence)) {
    return {
      key: `image ${cause}`,
      title: "Image cannot be pulled",
      advice: "Correct the image's name, or log in to its registry: fleet registry login.",
      actions: [{ ...change(service), label: "Change image…" }],
      logOf: "",
    };
  }
  const logs: Action = { label: "Logs", page: `#/logs/service/${service.id}`, role: "viewer" };
  return {
    // If a container exited, the key includes the service: failures in different services are
    // separate problems, even if their messages are identical.
    key: `failed ${task.container ? service.id : ""} ${cause}`,
    title: "Tasks fail",
    advice: task.container
      ? "The program ends by itself: its last lines say why."
      : "The container cannot be started as the service describes it.",
    actions: [
      ...(task.container ? [logs] : []),
      ...(service.canRollBack ? [rollBack(service)] : []),
      change(service),
    ],
    logOf: task.container ? task.id : "",
  };
}

function rollBack({ id, stack }: ServiceRow): Action {
  return { label: "Roll back…", page: `#/service/${id}/rollback`, role: "maintainer", stack };
}

function change({ id, stack }: ServiceRow): Action {
  return { label: "Change…", page: `#/service/${id}/change`, role: "deployer", stack };
}

/**
 * Returns one task for each unhealthy slot: the failed or pending task that explains the problem.
 */
function troubles(
  service: ServiceRow,
  tasks: readonly TaskRow[],
  { now, active }: Circumstances,
): readonly TaskRow[] {
  // Return early: most services are healthy, and this code runs whenever the page is drawn.
  if (!tasks.some((task) => isFailed(task) || task.state === "pending")) return [];
  const isGlobal = service.mode.startsWith("global");
  const isJob = service.mode.endsWith("-job");
  const slots = Map.groupBy(tasks, ({ slot, node }) => isGlobal ? node : slot);
  const found: TaskRow[] = [];
  const ended: TaskRow[] = [];
  let alive = 0;
  for (const history of slots.values()) {
    // If the last run of a scheduled job has failed, ignore earlier runs that have completed.
    const slot = isJob && isFailed(history[0]!)
      ? history.filter(({ state }) => state !== "complete")
      : history;
    const current = slot.filter(({ desired }) => desired !== "shutdown" && desired !== "remove");
    const [newest = slot[0]!] = current;
    const failed = slot.find((task) => isFailed(task) && task.spec === newest.spec);
    if (current.length === 0) {
      // A global service needs a task only on active nodes.
      const isWanted = !isGlobal || active.has(newest.node);
      if (failed === slot[0] && isWanted) ended.push(failed!);
      continue;
    }
    alive++;
    const works = current.some((task) =>
      task.state === "complete" || (task.state === "running" &&
        (now - task.since >= STEADY_MS || !failed || now - failed.since > SERIES_MS))
    );
    if (works) continue;
    const pending = current.find(({ state, desired }) =>
      state === "pending" && desired !== "ready"
    );
    const reason = pending ?? failed;
    if (reason) found.push(reason);
  }
  // Also report failed tasks that were not replaced, up to the number of missing replicas. Failed
  // tasks beyond that number are left over from before a scale-down.
  const missing = service.mode === "replicated" ? Math.max(0, service.replicas - alive) : Infinity;
  return service.mode === "replicated" && service.replicas === 0
    ? []
    : [...found, ...ended.slice(0, missing)];
}

function isFailed({ state }: TaskRow): boolean {
  return state === "failed" || state === "rejected";
}

function placeOfNode({ id, name }: NodeRow): Place {
  return { page: `#/node/${id}`, name };
}
