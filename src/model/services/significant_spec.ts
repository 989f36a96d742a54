/**
 * Compares specs by their meaning: a field set to its default value is equal to an omitted field.
 */
import { withDefaults } from "./defaults.ts";
import type { EndpointSpec, ServiceSpec, TaskSpec } from "./service_spec.ts";
import { inRanges } from "../ports/port_ranges.ts";

/**
 * The fields of a task's spec that cannot change without replacing the task. If `pulled` is true,
 * the task already has its image, so the pull credentials are left out.
 */
export function significant(spec: TaskSpec, pulled: boolean): Record<string, unknown> {
  const { RestartPolicy: _, Placement, ContainerSpec, Runtime, ...rest } = spec;
  const { Constraints: __, ...placement } = Placement ?? {};
  const { PullOptions, Isolation, ...container } = ContainerSpec ?? {};
  return trimmed({
    ...rest,
    Placement: placement,
    ContainerSpec: {
      ...container,
      ...(Isolation === "default" ? {} : { Isolation }),
      ...(pulled ? {} : { PullOptions }),
    },
    ...(Runtime === "container" ? {} : { Runtime }),
  }) as Record<string, unknown>;
}

/**
 * True if two service specs create identical tasks. In that case, if the tasks of one spec have
 * failed, the tasks of the other spec are expected to fail too.
 */
export function makesSameTasks(a: ServiceSpec, b: ServiceSpec): boolean {
  return tasksText(a) === tasksText(b);
}

function tasksText({ TaskTemplate: template = {}, EndpointSpec }: ServiceSpec): string {
  const { Constraints = [] } = template.Placement ?? {};
  return JSON.stringify([significant(template, false), Constraints, endpointText(EndpointSpec)]);
}

/** Whether two specs mean the same, even if only one of them writes out the defaults. */
export function isSameSpec(a: ServiceSpec, b: ServiceSpec): boolean {
  const text = (spec: ServiceSpec) => JSON.stringify(trimmed(withDefaults(spec)));
  return text(a) === text(b);
}

/** The endpoint's mode and ports as a string. Equivalent endpoints yield the same string. */
export function endpointText(endpoint: EndpointSpec | undefined): string {
  const ports = inRanges(endpoint?.Ports).map((port) =>
    [
      port.Protocol ?? "tcp",
      port.TargetPort ?? 0,
      port.PublishedPort ?? 0,
      port.PublishMode ?? "ingress",
      port.Count ?? 1,
      port.Name ?? "",
    ].join("/")
  );
  return `${endpoint?.Mode ?? "vip"} ${ports.sort().join(" ")}`;
}

/** Fields for which zero or false means something different from an absent value. */
const ZERO_MATTERS: ReadonlySet<string> = new Set(["Init", "StopGracePeriod", "MemorySwappiness"]);
/** Maps with user-defined keys, in which an empty string is a real value and must be kept. */
const USER_MAPS: ReadonlySet<string> = new Set(["Labels", "Sysctls", "Options", "DriverOpts"]);

/**
 * Sorts keys, and removes properties whose value is empty: `""`, `[]`, `{}`, 0 or false.
 * For the exceptions, see {@link ZERO_MATTERS} and {@link USER_MAPS}.
 */
export function trimmed(value: unknown): unknown {
  if (Array.isArray(value)) {
    return value.map((item) => typeof item === "object" ? trimmed(item) ?? {} : item);
  }
  if (typeof value !== "object" || value === null) return value;
  const out: Record<string, unknown> = {};
  for (const key of Object.keys(value).sort()) {
    const field = (value as Record<string, unknown>)[key];
    const kept = USER_MAPS.has(key) && !Array.isArray(field)
      ? withSortedKeys(field)
      : trimmed(field);
    const isEmpty = ZERO_MATTERS.has(key) ? kept === undefined : isNothing(kept);
    if (!isEmpty) out[key] = kept;
  }
  return out;
}

function withSortedKeys(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  const map = value as Record<string, unknown>;
  return Object.fromEntries(Object.keys(map).sort().map((key) => [key, map[key]]));
}

function isNothing(value: unknown): boolean {
  if (value === undefined || value === null || value === "" || value === 0 || value === false) {
    return true;
  }
  return typeof value === "object" && Object.keys(value).length === 0;
}
