/** Applies the rule on values, `shownValues`, to the objects and events in the API's answers. */
import type { Context } from "hono";
import { parseExactJson } from "../../base/parse_json.ts";
import { perObject } from "../../base/per_object.ts";
import { mapValues } from "../../base/records.ts";
import { stackOf } from "../../core/access/uses.ts";
import {
  HIDDEN,
  hideLabelValues,
  hideSecretVariables,
  hideTaskValues,
} from "../../model/access/hidden_values.ts";
import type { Person } from "../../model/access/person.ts";
import { type Audience, SHOWN_VALUES, shownValues } from "../../model/access/shown_values.ts";
import { holdsValue } from "../../model/access/spec_values.ts";
import type { Cluster } from "../../model/cluster/cluster.ts";
import type { Objects } from "../../model/objects.ts";
import type { Service } from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import type { ClusterEvent } from "../events/cluster_event.ts";
import { type EventQuery, isWanted } from "../events/event_query.ts";
import { seenBy } from "./narrowed_view.ts";

/** Has the limit of the dashboard's page. Any client may send it, because it can only hide more. */
export const VALUES_HEADER = "fleet-values";

export function audienceOf(c: Context, person: Person | undefined): Audience {
  const limit = c.req.header(VALUES_HEADER);
  return { person, atMost: SHOWN_VALUES.find((word) => word === limit) };
}

const containerLabels = (spec: ServiceSpec | undefined) =>
  spec?.TaskTemplate?.ContainerSpec?.Labels;

export function serviceFor(audience: Audience, service: Service): Service {
  const { Spec, PreviousSpec } = service;
  const specFor = (spec: ServiceSpec): ServiceSpec => {
    // A service that has changed its stack must not take the values of the former stack along.
    const shown = [Spec, spec].map(({ Labels }) => shownValues(audience, stackOf(Labels)));
    if (shown.includes("none")) return withoutValues(spec);
    if (!shown.includes("unmarked") || !spec.TaskTemplate) return spec;
    return { ...spec, TaskTemplate: hideSecretVariables(spec.TaskTemplate, containerLabels(Spec)) };
  };
  return {
    ...service,
    Spec: specFor(Spec),
    ...(PreviousSpec && { PreviousSpec: specFor(PreviousSpec) }),
  };
}

function withoutValues(spec: ServiceSpec): ServiceSpec {
  const { Labels, TaskTemplate } = spec;
  return {
    ...spec,
    ...(Labels && { Labels: labelsWithoutValues(Labels) }),
    ...(TaskTemplate && { TaskTemplate: hideTaskValues(TaskTemplate) }),
  };
}

/** Cached, because all tasks of a service share its labels. */
const labelsWithoutValues = perObject(hideLabelValues);

export function taskFor(audience: Audience, view: View, task: Task): Task {
  const shown = shownValues(audience, stackOf(task.ServiceAnnotations?.Labels));
  if (shown === "all") return task;
  if (shown === "none") return taskWithoutValues(task);
  const service = view.get("service", task.ServiceID ?? "");
  return { ...task, Spec: hideSecretVariables(task.Spec, containerLabels(service?.Spec)) };
}

/** A hook's output is in no log, and often has the passwords that the hook has just set. */
function taskWithoutValues(task: Task): Task {
  const { HookOutput: _, ...Status } = task.Status;
  const { ServiceAnnotations: service } = task;
  const Labels = labelsWithoutValues(service?.Labels ?? {});
  return {
    ...task,
    Spec: hideTaskValues(task.Spec),
    Status,
    ...(service && { ServiceAnnotations: { ...service, Labels } }),
  };
}

/** The cluster has the default log driver of all tasks, whose options can hold a token. */
export function clusterFor(audience: Audience, cluster: Cluster): Cluster {
  const { TaskDefaults } = cluster.Spec;
  if (!TaskDefaults || shownValues(audience, "") !== "none") return cluster;
  return { ...cluster, Spec: { ...cluster.Spec, TaskDefaults: hideTaskValues(TaskDefaults) } };
}

const withOwnStacksOnly = perObject((person: Person): Person => ({ ...person, hideOthers: true }));

/** A config belongs to its own stack, and to the stacks that use it or with which it is shared. */
export function configFor(
  person: Person | undefined,
  view: View,
  config: Objects["config"],
): Objects["config"] {
  if (!person || shownValues({ person }, stackOf(config.Spec.Labels)) !== "none") return config;
  const isGiven = person.role === "deployer" &&
    (person.hideOthers || seenBy(view, withOwnStacksOnly(person)).get("config", config.ID));
  return isGiven ? config : { ...config, Spec: { ...config.Spec, Data: btoa(HIDDEN) } };
}

/** The commands of hooks, health checks and `docker exec` can have secret values too. */
const WITH_COMMAND = /^exec_(create|start)/;

/** The engine's own attributes of an event. All others are labels of a container or an image. */
const ENGINES_ATTRIBUTES: ReadonlySet<string> = new Set([
  ..."name oldName image imageID exitCode signal execID execDuration height width".split(" "),
  ..."container type driver destination propagation read/write reclaimed".split(" "),
]);

/**
 * A line of the engine's events for the audience. An event is left out as a whole if a filter could
 * tell its hidden part: that is each event with a command, and each that a hidden label has matched.
 */
export function engineEventFor(
  audience: Audience,
  line: string,
  { filters, ...query }: EventQuery,
): string | undefined {
  if (shownValues(audience, "") === "all") return line;
  const event = parseExactJson(line) as ClusterEvent;
  if (WITH_COMMAND.test(event.Action)) return undefined;
  const given = event.Actor?.Attributes ?? {};
  if (!event.Actor || shownValues(audience, stackOf(given)) !== "none") return line;
  const isHidden = (name: string) => !ENGINES_ATTRIBUTES.has(name) && holdsValue(name);
  const Attributes = mapValues(given, (value, name) => isHidden(name) ? HIDDEN : value);
  const shown = { ...event, Actor: { ...event.Actor, Attributes } };
  const byLabel = { ...query, filters: new Map([["label", filters.get("label") ?? []]]) };
  return isWanted(shown, byLabel) ? `${JSON.stringify(shown)}\n` : undefined;
}
