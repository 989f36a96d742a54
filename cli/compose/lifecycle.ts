/** Stops and starts a project's services in the order of `depends_on`, as Docker Compose does. */
import { NS_PER_MS } from "../../src/base/duration.ts";
import { FleetError, kindOf, messageOf } from "../../src/base/errors.ts";
import type { ApiNode, ApiService, ApiTask } from "../../src/client/api_types.ts";
import { segment } from "../../src/client/query.ts";
import { withFiles } from "../../src/features/stacks/model/request.ts";
import { DEFAULT_STOP_GRACE_NS } from "../../src/model/defaults.ts";
import { dependencyGroups } from "../service/dependency_groups.ts";
import { isPaused } from "../../src/model/service.ts";
import { isStopped, resumedSpec, withStop } from "../../src/model/stopped.ts";
import { isTerminal } from "../../src/model/task_state.ts";
import { sendEditedFiles } from "../everyday/edited_files.ts";
import { restartedSpec } from "../everyday/restart.ts";
import type { FleetCommand } from "../fleet_command.ts";
import type { ProjectFlags } from "../project/project_flags.ts";
import { getService, putService } from "../service/shared.ts";
import { parseUint } from "../spec/values.ts";
import type { VerbContext } from "../verb.ts";
import { untilConditionsMet } from "./conditions.ts";
import { isRunning } from "./containers.ts";
import type { Container } from "./containers.ts";
import { untilMembersFollow } from "./members.ts";
import type { Project, ProjectService } from "./project.ts";
import { crashLines, haveStarted, startFailure } from "./started.ts";
import { runPool } from "../../src/base/worker_pool.ts";
import { untilServed } from "../project/addresses.ts";
import { look, watch } from "./watch.ts";
import { isOnlyCreated } from "../../src/model/kept_containers.ts";
import { poorHealth } from "../../src/model/task_health.ts";
import { settingsOf } from "../../src/model/container_settings.ts";
import { isSameSpec } from "../../src/model/significant_spec.ts";

type Chosen = Pick<Project, "name" | "services">;

/** Changes that are sent together share an entry of the log. */
const AT_ONCE = 8;
/** Time for a start, and for a stop beyond its grace period. */
const [START_MS, STOP_MARGIN_MS] = [600_000, 120_000];

export const addTimeoutFlag = <F>(command: FleetCommand<F>) =>
  command.value(
    "-t, --timeout <seconds>",
    "Time until a container is killed; at most its stop_grace_period",
    parseUint,
  );

const graceMs = ({ Spec }: ApiService): number =>
  (Spec.TaskTemplate?.ContainerSpec?.StopGracePeriod ?? DEFAULT_STOP_GRACE_NS) / NS_PER_MS;

/** @throws FleetError invalid, because a node would kill a container earlier than the person wants */
export function checkTimeout({ services }: Pick<Project, "services">, seconds = 0): void {
  const short = services.find(({ service }) => graceMs(service) < seconds * 1000);
  if (!short) return;
  throw new FleetError(
    "invalid",
    `--timeout cannot exceed the ${
      graceMs(short.service) / 1000
    } s after which a node kills ${short.key}: ` +
      `leave it out, or first deploy "stop_grace_period: ${seconds}s"`,
  );
}

/** Whether the service has ended by itself, as a migration does. */
export function hasEnded(
  { key, service }: ProjectService,
  containers: readonly Container[],
): boolean {
  const own = containers.filter((one) => one.key === key);
  return !isStopped(service.Spec) && !service.Schedule && own.length > 0 &&
    own.every(({ state }) => state === "exited");
}

/** Sends a signal to a container on any node. One that has ended meanwhile is no failure. */
export async function signalContainer({ client }: VerbContext, id: string, signal: string) {
  await client.post(`/containers/${segment(id)}/kill`, { query: { signal } }).catch((error) => {
    if (kindOf(error) === "conflict") return;
    throw error;
  });
}

/**
 * Stops the services, dependents first, and returns when their containers have ended. A service that
 * has ended by itself stays as it is, with its log and exit code.
 * @param seconds when to kill the containers, if that is before their grace period ends
 * @throws FleetError invalid for a global service or a job, before any change; unavailable after a
 * failed `pre_stop` hook; timeout
 */
export async function stopServices(
  context: VerbContext,
  project: Chosen,
  seconds?: number | "kill",
) {
  const { services, containers } = await look(context, project);
  const running = services.filter((one) => !hasEnded(one, containers));
  const other = running.find(({ service }) => !service.Spec.Mode?.Replicated)?.key;
  if (other !== undefined) {
    throw new FleetError(
      "invalid",
      `${other} is a global service or a job, which cannot be stopped: name the others, or use "fleet compose down ${other}"`,
    );
  }
  for (
    const group of seconds === 0 || seconds === "kill"
      ? [running]
      : dependencyGroups(running).reverse()
  ) {
    const changed = group.filter(({ service }) => !isStopped(service.Spec));
    await runPool(
      changed,
      { limit: AT_ONCE },
      ({ service }) => putService(context, service, withStop(service.Spec)),
    );
    const ended = await untilEnded(context, { ...project, services: group }, seconds);
    say(context, containers, group, "Stopped");
    const failed = ended.find(({ task, state, id }) =>
      task?.HookError && state === "exited" &&
      containers.some((one) => one.id === id && isRunning(one))
    );
    if (!failed || seconds === "kill") continue;
    throw new FleetError(
      "unavailable",
      `${failed.name} has stopped, but its ${failed.task!.HookError}; repeat the command to go on`,
    );
  }
}

async function untilEnded(
  context: VerbContext,
  project: Chosen,
  seconds: number | "kill" = Infinity,
): Promise<readonly Container[]> {
  const { client, env, warn } = context;
  const beganMs = env.now();
  const limitMs = Math.max(0, ...project.services.map(({ service }) => graceMs(service))) +
    STOP_MARGIN_MS;
  const killed = new Set<string>();
  return await watch(context, project, async ({ tasks, containers }) => {
    const open = tasks.filter(({ Status, NodeID }) => NodeID && !isTerminal(Status.State));
    const nodes = open.length > 0 ? await client.get<ApiNode[]>("/nodes") : [];
    const nodeOf = ({ NodeID }: ApiTask) => nodes.find(({ ID }) => ID === NodeID);
    const live = open.filter((task) => (nodeOf(task)?.Status.State ?? "down") !== "down");
    if (live.length === 0) {
      for (
        const name of new Set(open.flatMap((task) => nodeOf(task)?.Description?.Hostname ?? []))
      ) {
        warn(`${name} is down: its containers of ${project.name} stop when it is back`);
      }
      return containers;
    }
    if (env.now() - beganMs > limitMs) {
      throw new FleetError(
        "timeout",
        `tasks have not stopped: see "fleet stack ps ${project.name}"`,
      );
    }
    if (seconds !== "kill" && env.now() - beganMs < seconds * 1000) return;
    // Under Compose the time begins after the hooks, and only the node knows when that is.
    const due = live.filter(({ Spec }) =>
      seconds === "kill" || !settingsOf(Spec.ContainerSpec).pre_stop
    );
    for (const id of due.flatMap(({ Status }) => Status.ContainerStatus?.ContainerID || [])) {
      if (killed.has(id)) continue;
      killed.add(id);
      await signalContainer(context, id, "SIGKILL").catch((error) => {
        if (kindOf(error) === "not-found") return;
        warn(`A container gets its whole stop_grace_period: ${messageOf(error)}`);
      });
    }
  });
}

/**
 * Starts the services that are stopped or have ended, dependencies first.
 * @param source the project whose edited files they get, if any
 * @throws FleetError unavailable if a container does not start, timeout
 */
export async function startServices(
  context: VerbContext,
  project: Chosen,
  source?: ProjectFlags,
): Promise<void> {
  const { services, containers } = await look(context, project);
  const resting = services.filter((one) =>
    isStopped(one.service.Spec) || one.service.Spec.Mode?.Replicated && hasEnded(one, containers)
  );
  if (resting.length === 0) return await untilConditionsMet(context, project);
  const edited = source &&
    await sendEditedFiles(context, resting.map(({ service }) => service), source);
  // The cluster holds each task back until its dependencies are ready.
  let since: string | undefined;
  for (const { service } of dependencyGroups(resting).flat()) {
    const spec = resumedSpec(service.Spec) ?? restartedSpec(service.Spec, undefined);
    const files = edited?.find(({ Name, Edited }) => Name === spec.Name && Edited.length > 0);
    if (files) context.warn(`${spec.Name} gets the edited ${files.Edited.join(", ")}`);
    // Sending the files may have given the service a new version, but no other spec.
    const now = files && await getService(context, service.ID);
    const latest = now && isSameSpec(now.Spec, service.Spec) ? now : service;
    await putService(context, latest, files ? withFiles(spec, files) : spec, {
      query: { order: "stop-first" },
    });
    since ??= (await getService(context, service.ID)).UpdatedAt;
  }
  await untilConditionsMet(context, project, { services: resting, since: since! });
  await untilRunning(context, { ...project, services: resting }, since!);
  await untilMembersFollow(context, resting.map(({ service }) => service.Spec));
}

/** Prints Compose's line of progress for each container of the services. */
export function say(
  { warn }: VerbContext,
  containers: readonly Container[],
  services: readonly ProjectService[],
  word: string,
): void {
  for (const { key, name } of containers) {
    if (services.some((one) => one.key === key)) warn(`Container ${name} ${word}`);
  }
}

/**
 * Waits until the services that were created without a start have their containers.
 * @throws FleetError unavailable if a container cannot be created, timeout
 */
export async function untilCreated(context: VerbContext, project: Chosen): Promise<void> {
  const untilMs = context.env.now() + START_MS;
  const { services, containers } = await watch(context, project, (seen) => {
    const open = seen.containers.filter(({ id, task }) => task?.CreateOnly && !id);
    const refused = open.find(({ task }) => task!.Status.Err);
    if (refused) {
      throw new FleetError(
        "unavailable",
        `${refused.name} cannot be created: ${refused.task!.Status.Err}`,
      );
    }
    if (open.every(({ task }) => isTerminal(task!.Status.State))) return seen;
    if (context.env.now() < untilMs) return;
    throw new FleetError(
      "timeout",
      'some containers do not exist yet: see "fleet compose ps --all"',
    );
  });
  say(context, containers, services.filter(({ service }) => isOnlyCreated(service)), "Created");
}

/**
 * Waits until the services' present specs have their containers, and names those that crash.
 * @param since the time of the change
 * @throws FleetError unavailable if a container does not start, timeout
 */
export async function untilRunning(context: VerbContext, project: Chosen, since: string) {
  const { env, warn } = context;
  const untilMs = env.now() + START_MS;
  const { containers } = await watch(context, project, (seen) => {
    const hasHookFailed = seen.containers.some(({ task }) => task?.HookError);
    if (haveStarted(seen) && !(hasHookFailed && startFailure(seen, since))) return seen;
    const paused = seen.services.find(({ service }) => isPaused(service));
    const failure = startFailure(seen, since) ??
      (paused &&
        `${paused.key}: ${paused.service.UpdateStatus?.Message}; see "fleet compose logs ${paused.key}"`);
    if (failure) throw new FleetError("unavailable", failure);
    if (env.now() < untilMs) return;
    throw new FleetError(
      "timeout",
      'some containers have not started: see "fleet compose ps --all"',
    );
  }, { isCurrent: true });
  await untilServed(context, project.services.map(({ service }) => service));
  say(context, containers, project.services, "Started");
  for (const line of crashLines(containers)) warn(line);
}

/** @throws FleetError unavailable if a container is unhealthy or has ended, timeout */
export async function untilHealthy(context: VerbContext, project: Chosen): Promise<void> {
  const untilMs = context.env.now() + START_MS;
  const { containers } = await watch(context, project, (seen) => {
    const healthOf = ({ state, task }: Container) =>
      state === "running" && task ? poorHealth(task.Status) : state;
    const open = seen.containers.filter(healthOf);
    if (open.length === 0) return seen;
    const lost = open.find((one) => ["unhealthy", "exited"].includes(healthOf(one)!));
    if (!lost && context.env.now() < untilMs) return;
    const { name, key } = lost ?? open[0]!;
    throw new FleetError(
      lost ? "unavailable" : "timeout",
      `${name} is not healthy, so the services that need it have not restarted: see "fleet compose logs ${key}"`,
    );
  }, { isCurrent: true });
  say(context, containers, project.services, "Healthy");
}
