/** The conditions of `depends_on`, which Docker Compose checks at each `up`, even for a service that runs. */
import { dependenciesOf, isOptional } from "../../src/model/dependencies.ts";
import type { Condition } from "../../src/model/dependencies.ts";
import { poorHealth } from "../../src/model/task_health.ts";
import type { Container } from "./containers.ts";
import type { Look } from "./watch.ts";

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
