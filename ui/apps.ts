/** What the overview says about an app, which is a stack or a service outside all stacks. */
import type { ListedFloating } from "@/src/features/floating/model/floating.ts";
import { floatingAddressFor } from "@/src/features/floating/model/held.ts";
import type { NodeRow, ServiceRow, TaskRow } from "@/src/api/ui/rows.ts";
import type { ListedJob } from "@/src/features/jobs/listed_job.model.ts";
import type { DeploymentResult } from "@/src/model/stacks/versions.ts";
import type { AppStatus, ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { type Finding, withResult } from "@/src/features/stacks/records/model/finding.ts";
import type { ServiceUpdates } from "@/src/features/updates/newer_images/model/outdated.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import type { ClosedPorts } from "@/src/model/ports/public_ports.ts";
import { portUrl } from "@/src/model/ports/port_url.ts";
import { hasOutage, isAboutApp, STATE_WORDS } from "@/src/model/app_words.ts";
import type { AppState, AppVerdict } from "@/src/model/app_verdict.ts";
import type { Problem, ProblemList } from "@/src/model/problem.ts";
import { PROXY_NAME } from "@/src/model/domains/proxy_folder.ts";
import { isStuck, jobsOf, leadingJob, onlyReads } from "./jobs.ts";
import type { StackRow } from "./stack_rows.ts";
import { jobState, ROLLING_BACK, type State, state, UPDATING, WARNING } from "./states.ts";
import type { Store } from "./store.ts";
import { meshOf } from "@/src/model/ports/node_mesh.ts";

export interface App extends StackRow {
  /** `stack/NAME` or `service/ID`, as in the links to its page and its logs. */
  readonly path: string;
  readonly state: State;
  /** Whether a person has stopped it or taken it down, and nothing is wrong with it. */
  readonly isResting: boolean;
  readonly volumes: readonly ListedVolume[];
  readonly problems: readonly Problem[];
  readonly jobs: readonly ListedJob[];
  /** Its services that have newer images. */
  readonly updates?: readonly ServiceUpdates[];
  /** Absent for an app without services. */
  readonly status?: Status | undefined;
}

/** An app's part of `fleet status`, and the whole answer. */
export interface Status {
  readonly app: AppStatus;
  readonly cluster: ClusterStatus;
}

export function listApps(
  store: Store,
  allStacks: readonly StackRow[],
  list: Pick<ProblemList, "Problems" | "Apps">,
  allVolumes: readonly ListedVolume[],
  allJobs: readonly ListedJob[],
): App[] {
  const stacks = allStacks.map((stack) => ({ ...stack, path: `stack/${stack.name}` }));
  const single = store.list("service").filter(({ stack, name }) => !stack && name !== PROXY_NAME)
    .map((one) => ({ name: one.name, services: [one], path: `service/${one.id}` }));
  const serious = list.Problems.filter(({ Severity }) => Severity !== "notice");
  const uses = Map.groupBy(
    allVolumes.flatMap((volume) =>
      [...volume.Slots ?? [], ...volume.Tasks].map((slot) => ({ slot, volume }))
    ),
    ({ slot }) => slot.slice(0, slot.lastIndexOf(".")),
  );
  const verdicts = new Map(
    list.Apps?.map((verdict) => [`${verdict.Kind}/${verdict.Name}`, verdict]),
  );
  return [...stacks, ...single].map((app: StackRow & Pick<App, "path">) => {
    const isStack = app.path.startsWith("stack/");
    const verdict = verdicts.get(isStack ? app.path : `service/${app.name}`);
    const used = app.services.flatMap(({ name }) => uses.get(name) ?? []);
    const volumes = [...new Set(used.map(({ volume }) => volume))];
    // A stack without services has no verdict.
    const problems = serious.filter((problem) =>
      verdict && isAboutApp(verdict, problem) || `${problem.Page}/`.startsWith(`#/${app.path}/`)
    );
    const jobs = isStack
      ? jobsOf(allJobs, app.name)
      : allJobs.filter(({ Names }) => volumes.some(({ Name }) => Names?.includes(Name)));
    const judged = app.services.length > 0
      ? appState(verdict)
      : stateWithoutServices(app.kept?.Versions[0]?.Result, problems);
    const whole = withJobs(judged, jobs);
    return { ...app, volumes, problems, jobs, state: whole, isResting: rests(whole, app.services) };
  });
}

/** A job that changes an app names its state. It hides a failure only if it is the way back. */
export function withJobs(whole: State, jobs: readonly ListedJob[]): State {
  const job = leadingJob(jobs);
  if (!job) return whole;
  // A backup can stop the app for a moment.
  if (onlyReads(job)) return PASSING.includes(whole) ? jobState(job) : whole;
  if (isStuck(job)) return state("bad", "Stuck");
  const goesBack = job.Undoes || job.Kind === "restore" || job.Kind === "rollback";
  const saysMore = whole.tone === "bad" || whole === ROLLING_BACK;
  return saysMore && !goesBack ? whole : jobState(job);
}

/** The most machines that an app's card names. */
const MAX_MACHINES = 2;

/** `on h1`, or `moving from h1 to h2` during a move. Empty until the status is loaded. */
export function whereabouts({ status, volumes }: App): string {
  const listed = (all: readonly string[]): string => {
    const names = [...new Set(all)].sort();
    return names.length > MAX_MACHINES ? `${names.length} machines` : names.join(" and ");
  };
  const moving = volumes.filter(({ Move }) => Move);
  if (moving.length > 0) {
    const [from, to] = [moving.map(({ Node }) => Node), moving.map(({ Move }) => Move!.ToName)];
    return `moving from ${listed(from)} to ${listed(to)}`;
  }
  const names = listed(status?.app.Machines ?? []);
  return names && `on ${names}`;
}

/** One object for each state, labelled as `fleet status` labels it. */
const STATES = Object.fromEntries(
  Object.entries(STATE_WORDS).map(([name, { tone }]) => [
    name,
    state(tone, name[0]!.toUpperCase() + name.slice(1).replace("-", " ")),
  ]),
) as Record<AppState, State>;
const PASSING = [STATES.stopping, STATES.waiting, STATES.starting];
const NOT_JUDGED = state("idle", "Not known yet");
const TAKEN_DOWN = state("idle", "Taken down");

/** Words the managers' verdict. It is missing until their list of problems has a new app. */
export function appState(verdict: AppVerdict | undefined): State {
  if (!verdict) return NOT_JUDGED;
  const judged = STATES[verdict.State];
  if (hasOutage(verdict)) return judged;
  if (verdict.Rollout) return verdict.Rollout === "updating" ? UPDATING : ROLLING_BACK;
  return verdict.Problems.length > 0 && judged.tone !== "busy" ? WARNING : judged;
}

/** A deployment that was not aborted has left services, so a person has removed them since. */
export function stateWithoutServices(
  newest: DeploymentResult | undefined,
  problems: readonly Problem[],
): State {
  if (newest === "deploying") return state("busy", "Deploying");
  if (newest === "aborted") return state("bad", "Not deployed");
  return problems.length > 0 ? WARNING : TAKEN_DOWN;
}

/** An app with a failure, a problem or a schedule that still runs does not rest. */
export function rests(
  whole: State,
  services: readonly Pick<ServiceRow, "stopped" | "scheduled">[],
): boolean {
  if (services.length === 0) return whole === TAKEN_DOWN;
  return whole === STATES.stopped &&
    services.every(({ stopped, scheduled }) => stopped || !scheduled);
}

/** Failing apps come first, and resting apps last. */
export function byUrgency(apps: readonly App[]): App[] {
  const rank = ({ state, isResting }: App): number => state.tone === "bad" ? 0 : isResting ? 2 : 1;
  return apps.toSorted((a, b) => rank(a) - rank(b));
}

/** The last deployment works only if each of its services was seen to work. */
export function findingsState(all: readonly Finding[]): State {
  const share = ({ length }: Finding[]) =>
    length < all.length ? `${length} of ${all.length} services ` : "";
  const [failed, unchecked] = [withResult(all, "failed"), withResult(all, "not-checked")];
  if (failed.length > 0) return state("bad", `${share(failed)}failed`);
  return unchecked.length > 0
    ? state("idle", `started, ${share(unchecked)}without a health check`)
    : state("ok", "works");
}

export const withoutScheme = (url: string): string => url.replace(/^https?:\/\//, "");

/** Whether a host, with or without a port, means the visitor's own machine. */
export const isLocal = (host: string): boolean => /^(127\.|\[::1\]|localhost(:|$))/.test(host);

type Machine = Pick<NodeRow, "id" | "name" | "state" | "labels" | "addr" | "lanAddr">;

const addressOf = (node?: Machine): string => node?.lanAddr ?? node?.addr ?? "";

/** The machines that answer a port of the service with `tasks`, as `NAME (ADDRESS)`. */
export function answeringNodes(
  nodes: readonly Machine[],
  tasks: readonly Pick<TaskRow, "node" | "state">[],
  needsTask: boolean,
): string[] {
  return nodes.filter(({ id, state, labels }) =>
    state === "ready" && (!needsTask && meshOf(labels) !== "local" ||
      tasks.some((task) => task.node === id && task.state === "running"))
  ).map((node) => `${node.name} (${addressOf(node)})`);
}

/**
 * The domains of services, then their ports, at a floating address if one leads to them. Otherwise
 * ports on this manager get the page's own host, because a node's address may be private. An
 * address at which a service is closed is left out.
 */
export function appAddresses(
  store: Store,
  services: readonly ServiceRow[],
  pageHost: string,
  { floating, closed }: {
    readonly floating: readonly ListedFloating[];
    readonly closed: readonly ClosedPorts[];
  },
): string[] {
  const self = store.cluster?.self ?? "";
  const isMeshed = meshOf(store.tables.node.get(self)?.labels) !== "local";
  const forwarding = floating.flatMap(({ Holders }) => Holders).map(({ ID }) => ID)
    .filter((id) => meshOf(store.tables.node.get(id)?.labels) !== "local");
  const ownHost = isLocal(pageHost) ? [] : [pageHost.replace(/^\[|\]$/g, "")];
  /** One address of the node at which the service answers, or none. */
  const openHosts = (service: string, node: string): string[] => {
    const place = closed.find(({ ServiceID, NodeID }) => ServiceID === service && NodeID === node);
    // A name can stand for a closed address.
    const isOpen = (host: string): boolean =>
      !place || /^[\d.]+$|:/.test(host) && !place.Addresses.includes(host);
    const hosts = [...node === self ? ownHost : [], addressOf(store.tables.node.get(node))];
    return hosts.filter(isOpen).slice(0, 1);
  };
  const ports = services.flatMap(({ id, published }) =>
    published.flatMap((port) => {
      const at = (node: string, real = port) =>
        (port.hosts ?? openHosts(id, node)).map((host) => portUrl(host, real));
      const tasks = (store.tasksByService.get(id) ?? [])
        .filter(({ state, desired }) => state === "running" && desired === "running");
      const isForwarded = port.PublishMode !== "host" && !port.local;
      const running = tasks.map(({ node }) => node);
      const answering = isForwarded ? [...running, ...forwarding] : running;
      const address = floatingAddressFor(floating, { running, answering });
      if (address && port.PublishedPort && !port.hosts) return [portUrl(address, port)];
      const isHere = isForwarded && isMeshed && at(self).length > 0;
      if (isHere) return port.PublishedPort ? at(self) : [];
      return tasks
        .flatMap(({ node, ports = [] }) =>
          port.PublishedPort
            ? at(node)
            : ports.filter((real) => real.TargetPort === port.TargetPort).flatMap((real) =>
              at(node, real)
            )
        );
    })
  );
  return [...new Set([...services.flatMap(({ urls }) => urls), ...ports])];
}
