import { shownEndpoint, shownPort, shownSpec } from "../../model/services/defaults.ts";
import type { Service } from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { sourceOf } from "../../model/ports/port_source.ts";
import { metaOf, timeMs, timeText, ZERO_TIME } from "../../model/meta.ts";
import { workingScaling } from "../../model/services/scaling.ts";
import { workingSchedule } from "../../model/services/schedule.ts";
import { taskSpecJson } from "./task_spec.ts";
import { eachPort, type PortForm, withPorts } from "../../model/ports/port_ranges.ts";
import { servedPorts } from "../../model/ports/served_ports.ts";

type Json = Record<string, unknown>;

export function serviceSpecJson(spec: ServiceSpec, form: PortForm = eachPort): Json {
  const { UpdateConfig: update, RollbackConfig: rollback, ...rest } = withPorts(
    shownSpec(spec),
    form,
  );
  return {
    ...rest,
    Labels: spec.Labels ?? {},
    // Pass the stored template, not the copy with defaults, because `taskSpecJson` caches by object
    // identity.
    TaskTemplate: taskSpecJson(spec.TaskTemplate),
    ...(update ? { UpdateConfig: withoutZero(update, "Delay") } : {}),
    ...(rollback ? { RollbackConfig: withoutZero(rollback, "Delay") } : {}),
  };
}

/** @param form by default Docker's, with an entry for each port */
export function serviceJson(service: Service, form: PortForm = eachPort): Json {
  const { UpdateStatus: update, JobStatus: job } = service;
  return {
    ...metaOf(service),
    Spec: serviceSpecJson(service.Spec, form),
    ...(service.PreviousSpec ? { PreviousSpec: serviceSpecJson(service.PreviousSpec, form) } : {}),
    Endpoint: endpointJson(service, form),
    ...(update ? { UpdateStatus: update } : {}),
    ...(job
      ? {
        JobStatus: {
          JobIteration: job.JobIteration.Index === 0 ? {} : job.JobIteration,
          LastExecution: job.LastExecution ?? ZERO_TIME,
        },
      }
      : {}),
    ...scheduleJson(service),
    ...(service.Scaling && workingScaling(service.Spec) ? { Scaling: service.Scaling } : {}),
  };
}

/**
 * The last runs of a scheduled service and the time of its next run. These are fleet extensions to
 * Docker's API. `Expression` is empty for a job whose schedule was removed.
 */
function scheduleJson({ Spec, Schedule: status }: Service): Json {
  if (!status) return {};
  const schedule = workingSchedule(Spec);
  const nextMs = schedule?.rule.next(timeMs(status.After));
  return {
    Schedule: {
      Expression: schedule?.expression ?? "",
      Zone: schedule?.zone ?? "UTC",
      ...(nextMs === undefined ? {} : { Next: timeText(nextMs) }),
      Runs: status.Runs.map(({ Index: _, ...run }) => run),
    },
  };
}

/**
 * Returns the service's endpoint in Docker's format. The endpoint is empty if the service has no
 * ports and no networks, because Docker's managers allocate nothing for such a service. A port's
 * `Source` field is a fleet extension that says which client address the tasks see.
 */
function endpointJson(service: Service, form: PortForm): Json {
  const { Endpoint, Spec } = service;
  const { Ports = [], VirtualIPs, Spec: asked } = Endpoint ?? {};
  const shown = servedPorts(service).map(shownPort).map((port) => {
    const source = sourceOf(Spec, port.PublishedPort ?? 0);
    return port.PublishMode === "ingress" && source !== "masquerade"
      ? { ...port, Source: source }
      : port;
  });
  return {
    Spec: Spec.EndpointSpec && (Ports.length > 0 || VirtualIPs?.length)
      ? shownEndpoint(asked?.Ports ? { ...asked, Ports: form(asked.Ports) } : asked ?? {})
      : {},
    ...(Ports.length > 0 ? { Ports: shown.flatMap((port) => form([port])) } : {}),
    ...(VirtualIPs ? { VirtualIPs } : {}),
  };
}

/** Removes a duration field if it is 0, because Docker's responses omit it in that case. */
function withoutZero<T extends object>(config: T, field: keyof T): Partial<T> {
  if (config[field] !== 0) return config;
  const { [field]: _, ...rest } = config;
  return rest as Partial<T>;
}
