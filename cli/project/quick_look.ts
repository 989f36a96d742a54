import { dependenciesOf } from "../../src/model/dependencies.ts";
import { poorHealth } from "../../src/model/task_health.ts";
import type { Look } from "../stack/known_outcomes.ts";

/** Long enough to notice a program that refuses its settings. */
const STABLE_NS = 1e9;
/** A monitor time of 0 would mean the default. */
const AT_ONCE_NS = 1;

/** Shortens the time for which `fleet up` watches running tasks, unless the file has `update_config`. */
export function withShortMonitors(look: Look, unchanged: ReadonlySet<string>): Look {
  const services = [...look.services].map(([id, service]) => {
    const UpdateConfig = unchanged.has(id)
      ? { Monitor: AT_ONCE_NS }
      : service.Spec.UpdateConfig ?? { Monitor: STABLE_NS };
    return [id, { ...service, Spec: { ...service.Spec, UpdateConfig } }] as const;
  });
  return { ...look, services: new Map(services) };
}

/** Hides the health of tasks, except where another service waits for it. */
export function withoutHealth(look: Look): Look {
  const awaited = [...look.services.values()].flatMap(({ Spec }) => dependenciesOf(Spec))
    .filter(({ condition }) => condition === "service_healthy").map(({ name }) => name);
  const tasks = look.tasks.map((task) =>
    poorHealth(task.Status) &&
      !awaited.includes(look.services.get(task.ServiceID ?? "")?.Spec.Name ?? "")
      ? { ...task, Status: { ...task.Status, Message: "started" } }
      : task
  );
  return { ...look, tasks };
}
