/**
 * The places of a spec that hold values. A `.env` or a compose file can put a password into each of
 * them, and the spec does not tell a password from other text.
 */
import { mapValues } from "../../base/records.ts";
import type { ContainerSpec, HealthConfig, Mount } from "../containers/container_spec.ts";
import { knownLabel } from "../labels/label_table.ts";
import type { Driver } from "../meta.ts";
import type { ServiceSpec, TaskSpec } from "../services/service_spec.ts";

type Labels = Readonly<Record<string, string>>;

/** A text, or the words of a command. */
export type Value = string | readonly string[];

export interface Place {
  /** Unique in one spec, and in words for a message, such as `variable TOKEN`. */
  readonly name: string;
  /** Set for a variable of the environment: its name. */
  readonly variable?: string;
}

/** Returns the new value of a place. A text in place of a command becomes its only word. */
export type ChangeValue = (value: Value, place: Place) => Value;

/** Labels that say what an object is, and that clients need in order to list it. */
const DOCKERS_LABELS = /^(com\.docker\.(stack|swarm|compose)\.(?!config-hash)|swarm\.cronjob\.)/;
/** fleet's own labels with logins, commands or free text. */
const OWN_WITH_VALUES =
  /\.(domain\.logins|backup\.(before|after)|setting\.(pre_start|post_start|pre_stop|annotations))$/;
/** These options of drivers name a place or a size. */
const PLAIN_OPTIONS = ["type", "device", "max-size", "max-file"];

/** Whether a label with this name has a value that can be a password. */
export function holdsValue(label: string): boolean {
  return knownLabel(label) ? OWN_WITH_VALUES.test(label) : !DOCKERS_LABELS.test(label);
}

/** The same for an option of a driver. */
export const optionHoldsValue = (option: string): boolean => !PLAIN_OPTIONS.includes(option);

export function changeSpecValues(spec: ServiceSpec, change: ChangeValue): ServiceSpec {
  const { Labels, TaskTemplate } = spec;
  return {
    ...spec,
    ...(Labels && { Labels: changeLabelValues(Labels, change) }),
    ...(TaskTemplate && { TaskTemplate: changeTaskValues(TaskTemplate, change) }),
  };
}

export function changeTaskValues(task: TaskSpec, change: ChangeValue): TaskSpec {
  const { ContainerSpec, LogDriver } = task;
  return {
    ...task,
    ...(ContainerSpec && { ContainerSpec: changeContainer(ContainerSpec, change) }),
    ...(LogDriver && { LogDriver: changeOptions(LogDriver, "log option", change) }),
  };
}

export function changeLabelValues(labels: Labels, change: ChangeValue, kind = "label"): Labels {
  return mapValues(
    labels,
    (value, label) =>
      holdsValue(label) ? String(change(value, { name: `${kind} ${label}` })) : value,
  );
}

/** The values of a spec, by the names of their places. */
export function valuesOf(spec: ServiceSpec): Map<string, Value> {
  const values = new Map<string, Value>();
  changeSpecValues(spec, (value, { name }) => {
    values.set(name, value);
    return value;
  });
  return values;
}

export const isSameValue = (a: Value | undefined, b: Value): boolean =>
  a === b || JSON.stringify(a) === JSON.stringify(b);

function changeContainer(container: ContainerSpec, change: ChangeValue): ContainerSpec {
  const { Env, Labels, Command, Args, Healthcheck, Mounts } = container;
  return {
    ...container,
    ...(Env && { Env: changeVariables(Env, change) }),
    ...(Labels && { Labels: changeLabelValues(Labels, change, "container label") }),
    ...(Command && { Command: changeWords(Command, "entrypoint", change) }),
    ...(Args && { Args: changeWords(Args, "command", change) }),
    ...(Healthcheck && { Healthcheck: changeHealthCheck(Healthcheck, change) }),
    ...(Mounts && { Mounts: Mounts.map((mount) => changeMount(mount, change)) }),
  };
}

/** Docker's API allows a name several times, so each repetition is a place of its own. */
function changeVariables(env: readonly string[], change: ChangeValue): string[] {
  const counts = new Map<string, number>();
  return env.map((entry) => {
    const equalsAt = entry.indexOf("=");
    if (equalsAt < 0) return entry;
    const variable = entry.slice(0, equalsAt);
    const count = (counts.get(variable) ?? 0) + 1;
    counts.set(variable, count);
    const name = count === 1 ? `variable ${variable}` : `variable ${variable} (${count})`;
    return `${variable}=${change(entry.slice(equalsAt + 1), { name, variable })}`;
  });
}

function changeWords(words: readonly string[], name: string, change: ChangeValue): string[] {
  return words.length === 0 ? [] : [change(words, { name })].flat();
}

/** The first word only says which kind of check it is, such as `CMD-SHELL` or `NONE`. */
function changeHealthCheck(check: HealthConfig, change: ChangeValue): HealthConfig {
  const [kind, ...words] = check.Test ?? [];
  if (kind === undefined) return check;
  return { ...check, Test: [kind, ...changeWords(words, "health check", change)] };
}

/** The options of a network share have its password. */
function changeMount(mount: Mount, change: ChangeValue): Mount {
  const { VolumeOptions, Target = "" } = mount;
  if (!VolumeOptions?.DriverConfig) return mount;
  const DriverConfig = changeOptions(VolumeOptions.DriverConfig, `${Target}'s option`, change);
  return { ...mount, VolumeOptions: { ...VolumeOptions, DriverConfig } };
}

function changeOptions(driver: Driver, kind: string, change: ChangeValue): Driver {
  if (!driver.Options) return driver;
  const Options = mapValues(
    driver.Options,
    (value, key) =>
      optionHoldsValue(key) ? String(change(value, { name: `${kind} ${key}` })) : value,
  );
  return { ...driver, Options };
}
