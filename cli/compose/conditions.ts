/** The conditions of `depends_on`, which Docker Compose checks at each start, even for a service that runs. */
import { FleetError } from "../../src/base/errors.ts";
import { dependenciesOf, isOptional } from "../../src/model/dependencies.ts";
import type { Condition } from "../../src/model/dependencies.ts";
import { poorHealth } from "../../src/model/task_health.ts";
import { replicasOf } from "../../src/model/service.ts";
import type { VerbContext } from "../verb.ts";
import type { Container } from "./containers.ts";
import type { Project, ProjectService } from "./project.ts";
import { startFailure } from "./started.ts";
import { watch } from "./watch.ts";
import type { Look } from "./watch.ts";

/** The services that a command has started, and the time of the first change. */
interface Started {
  readonly services: readonly ProjectService[];
  readonly since: string;
}

const MAX_WAIT_MS = 600_000;

interface Unmet {
  readonly isRequired: boolean;
  /** Absent while the condition can still be met. */
  readonly failure?: string;
}

/** The conditions between these services that are not met. */
export const unmetConditions = ({ services, containers }: Look): Unmet[] =>
  services.flatMap(({ service: { Spec } }) =>
    dependenciesOf(Spec).flatMap(({ name, condition }) =>
      containers.filter(({ service }) => service.Spec.Name === name && !service.Schedule)
        .flatMap((one) => lackOf(one, condition) ?? [])
        .map((lack) => ({ ...lack, isRequired: !isOptional(Spec, name) }))
    )
  );

/** @throws FleetError unavailable if a required condition between these services fails, timeout */
export async function untilConditionsMet(
  context: VerbContext,
  project: Pick<Project, "name" | "services">,
  started?: Started,
): Promise<void> {
  const awaited = project.services.flatMap(({ service }) => dependenciesOf(service.Spec))
    .filter(({ condition }) => condition !== "service_started").map(({ name }) => name);
  if (awaited.length === 0) return;
  const untilMs = context.env.now() + MAX_WAIT_MS;
  await watch(context, project, (seen) => {
    // The result of a service's earlier run says nothing.
    const isRenewed = ({ key, service: { Spec } }: ProjectService) =>
      !awaited.includes(Spec.Name!) || replicasOf(Spec) === 0 ||
      !started?.services.some((one) => one.key === key) ||
      seen.containers.some(({ key: own, task }) =>
        own === key && task && Date.parse(task.CreatedAt) >= Date.parse(started.since)
      );
    const unmet = seen.services.every(isRenewed) ? unmetConditions(seen) : undefined;
    if (unmet?.every(({ isRequired, failure }) => failure && !isRequired)) return true;
    const failure = (started && startFailure(seen, started.since)) ??
      unmet?.find(({ isRequired, failure }) => isRequired && failure)?.failure;
    if (failure) throw new FleetError("unavailable", failure);
    if (context.env.now() < untilMs) return undefined;
    throw new FleetError("timeout", 'a dependency is not ready: see "fleet compose ps --all"');
  }, { isCurrent: true });
}

function lackOf(
  { key, name, state, exitCode, task }: Container,
  condition: Condition,
): Pick<Unmet, "failure"> | undefined {
  if (!task || condition === "service_started") return undefined;
  if (state === "exited") {
    if (task.Status.State === "complete") return undefined;
    return {
      failure: condition === "service_healthy"
        ? `dependency failed to start: container ${name} exited (${exitCode})`
        : `service "${key}" didn't complete successfully: exit ${exitCode}`,
    };
  }
  if (condition !== "service_healthy" || state !== "running") return {};
  const health = poorHealth(task.Status);
  return health === "unhealthy"
    ? { failure: `dependency failed to start: container ${name} is unhealthy` }
    : health && {};
}
