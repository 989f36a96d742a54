/** Puts placeholders in place of the values that a reader does not get; see `shown_values.ts`. */
import { perObject } from "../../base/per_object.ts";
import type { TaskSpec } from "../services/service_spec.ts";
import { changeLabelValues, changeTaskValues, type Value } from "./spec_values.ts";

type Labels = Readonly<Record<string, string>>;

/** Stands for a value that is not shown. */
export const HIDDEN = "(hidden)";

export const isPlaceholder = (value: Value): boolean => String(value) === HIDDEN;

export const hideLabelValues = (labels: Labels): Labels => changeLabelValues(labels, () => HIDDEN);

/** Cached, because thousands of tasks share one spec. */
export const hideTaskValues: (task: TaskSpec) => TaskSpec = perObject((task: TaskSpec) =>
  changeTaskValues(task, () => HIDDEN)
);

/** Hides the value in `NAME=value`. */
export const withoutValue = (variable: string): string => variable.replace(/=[^]*/, `=${HIDDEN}`);

/** Container label with the names of the environment variables that only administrators see. */
export const SECRET_ENV_LABEL = "io.fleet.secret-env";

/**
 * Cached, because a container can have tens of thousands of names, and each of its variables is
 * looked up.
 */
const secretNames = perObject((labels: Labels) => new Set(labels[SECRET_ENV_LABEL]?.split(",")));

/** Whether a container with these labels has a secret value in `NAME=value`. */
export const isSecretVariable = (labels: Labels | undefined, variable: string): boolean =>
  !!labels && secretNames(labels).has(variable.split("=", 1)[0]!);

/**
 * A task's spec without the values of its secret variables.
 * @param newer the labels of the service's present container. A variable that was marked later has
 *   its value in older specs too.
 */
export function hideSecretVariables(task: TaskSpec, newer?: Labels): TaskSpec {
  const container = task.ContainerSpec;
  const hasMarks = container?.Labels?.[SECRET_ENV_LABEL] || newer?.[SECRET_ENV_LABEL];
  if (!container?.Env || !hasMarks) return task;
  return withoutMarked(newer ?? NO_LABELS)(task);
}

const NO_LABELS: Labels = {};

const withoutMarked = perObject((newer: Labels) =>
  perObject((task: TaskSpec): TaskSpec => {
    const container = task.ContainerSpec!;
    const isSecret = (variable: string) =>
      isSecretVariable(container.Labels, variable) || isSecretVariable(newer, variable);
    const Env = container.Env!.map((entry) => isSecret(entry) ? withoutValue(entry) : entry);
    return { ...task, ContainerSpec: { ...container, Env } };
  })
);
