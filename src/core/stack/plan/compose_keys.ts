/** Names the API's fields by the keys of a compose file, for plans and warnings. */
import { formatDuration } from "../../../base/duration.ts";
import { shellWord } from "../../../base/shell_words.ts";
import { HIDDEN } from "../../../model/access/hidden_values.ts";
import { RELABEL_LABEL } from "../../../model/containers/bind_settings.ts";
import { SETTING_PREFIX } from "../../../model/containers/container_settings.ts";
import type { ContainerSpec } from "../../../model/containers/container_spec.ts";
import { PORTS_LABEL } from "../../../model/ports/port_addresses.ts";
import { LINKS_LABEL } from "../../../model/services/links.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { SHARING_LABELS } from "../../../model/services/sharing.ts";
import { CONTAINER_NAME_LABEL, RULES_LABEL } from "../../../model/stacks/compose_labels.ts";
import { RESUME_LABEL } from "../../../model/tasks/task_endings.ts";
import { IMAGE_LABEL } from "../naming.ts";
import {
  fileEntry,
  healthTestValue,
  imageValue,
  mountEntry,
  networkEntries,
  portEntries,
  restartValue,
  sizeValue,
  ulimitEntries,
} from "./compose_values.ts";
import { NEW_VALUE } from "../../../model/access/masked_specs.ts";

/** A list, or a text. An absent value is undefined or empty. */
type Value = string | readonly string[] | undefined;

interface ComposeKey {
  readonly key: string;
  /** The fields that hold the key's value, as `specDifferences` names them. */
  readonly fields: readonly string[];
  /** `other` is the spec on the other side of the change. */
  readonly read: (spec: ServiceSpec, other: ServiceSpec) => Value;
}

const NANO_CPUS = 1e9;

const containerOf = (spec: ServiceSpec): ContainerSpec => spec.TaskTemplate?.ContainerSpec ?? {};
const healthOf = (spec: ServiceSpec) => containerOf(spec).Healthcheck ?? {};
const policyOf = (spec: ServiceSpec) => spec.TaskTemplate?.RestartPolicy ?? {};
const limitsOf = (spec: ServiceSpec) => spec.TaskTemplate?.Resources?.Limits ?? {};
const reservedOf = (spec: ServiceSpec) => spec.TaskTemplate?.Resources?.Reservations ?? {};

const duration = (ns = 0): string => ns === 0 ? "" : formatDuration(ns);
const count = (value = 0): string => value === 0 ? "" : String(value);
const cpus = (nanoCpus = 0): string => count(nanoCpus / NANO_CPUS);
const commandLine = (words: readonly string[] = []): string =>
  words.map((word) => word === HIDDEN || word === NEW_VALUE ? word : shellWord(word)).join(" ");

/** Files for Compose use the key `restart`, and files for Swarm `deploy.restart_policy`. */
const usesRestartKey = (spec: ServiceSpec): boolean => spec.Labels?.[RULES_LABEL] === "compose";

const row = (key: string, field: string, read: ComposeKey["read"]): ComposeKey => ({
  key,
  fields: [field],
  read,
});

/** If one field of an object has a row, all its fields need one, or a new object would lack them. */
const KEYS: readonly ComposeKey[] = [
  {
    key: "image",
    fields: ["Image", `Labels.${IMAGE_LABEL}`],
    read: (spec, other) => imageValue(containerOf(spec).Image, containerOf(other).Image),
  },
  row("command", "Args", (spec) => commandLine(containerOf(spec).Args)),
  row("entrypoint", "Command", (spec) => commandLine(containerOf(spec).Command)),
  row("user", "User", (spec) => containerOf(spec).User),
  row("hostname", "Hostname", (spec) => containerOf(spec).Hostname),
  row("working_dir", "Dir", (spec) => containerOf(spec).Dir),
  row("cap_add", "CapabilityAdd", (spec) => containerOf(spec).CapabilityAdd),
  row("cap_drop", "CapabilityDrop", (spec) => containerOf(spec).CapabilityDrop),
  row("ulimits", "Ulimits", (spec) => ulimitEntries(containerOf(spec))),
  row("stop_grace_period", "StopGracePeriod", (spec) => {
    const ns = containerOf(spec).StopGracePeriod;
    return ns === undefined ? "" : formatDuration(ns);
  }),
  row("volumes", "Mounts", (spec) => containerOf(spec).Mounts?.map(mountEntry)),
  row("networks", "Networks", networkEntries),
  row("secrets", "Secrets", (spec) => {
    const { Secrets = [] } = containerOf(spec);
    return Secrets.map(({ SecretName = "", File }) => fileEntry(SecretName, File?.Name));
  }),
  row("configs", "Configs", (spec) => {
    const { Configs = [] } = containerOf(spec);
    return Configs.map(({ ConfigName = "", File }) => fileEntry(ConfigName, File?.Name));
  }),

  {
    key: "ports",
    fields: ["EndpointSpec.Ports", `ContainerSpec.Labels.${PORTS_LABEL}`],
    read: portEntries,
  },
  row("deploy.endpoint_mode", "EndpointSpec.Mode", (spec) => spec.EndpointSpec?.Mode ?? "vip"),

  row("healthcheck.test", "Healthcheck.Test", (spec) => healthTestValue(healthOf(spec).Test)),
  row("healthcheck.interval", "Healthcheck.Interval", (spec) => duration(healthOf(spec).Interval)),
  row("healthcheck.timeout", "Healthcheck.Timeout", (spec) => duration(healthOf(spec).Timeout)),
  row("healthcheck.retries", "Healthcheck.Retries", (spec) => count(healthOf(spec).Retries)),
  row(
    "healthcheck.start_period",
    "Healthcheck.StartPeriod",
    (spec) => duration(healthOf(spec).StartPeriod),
  ),
  row(
    "healthcheck.start_interval",
    "Healthcheck.StartInterval",
    (spec) => duration(healthOf(spec).StartInterval),
  ),

  row(
    "deploy.resources.limits.cpus",
    "Resources.Limits.NanoCPUs",
    (spec) => cpus(limitsOf(spec).NanoCPUs),
  ),
  row(
    "deploy.resources.limits.memory",
    "Resources.Limits.MemoryBytes",
    (spec) => sizeValue(limitsOf(spec).MemoryBytes),
  ),
  row(
    "deploy.resources.limits.pids",
    "Resources.Limits.Pids",
    (spec) => count(limitsOf(spec).Pids),
  ),
  row(
    "deploy.resources.reservations.cpus",
    "Resources.Reservations.NanoCPUs",
    (spec) => cpus(reservedOf(spec).NanoCPUs),
  ),
  row(
    "deploy.resources.reservations.memory",
    "Resources.Reservations.MemoryBytes",
    (spec) => sizeValue(reservedOf(spec).MemoryBytes),
  ),
  row(
    "deploy.resources.reservations.generic_resources",
    "Resources.Reservations.GenericResources",
    (spec) =>
      reservedOf(spec).GenericResources?.map(({ DiscreteResourceSpec, NamedResourceSpec }) => {
        const { Kind, Value } = DiscreteResourceSpec ?? NamedResourceSpec ?? {};
        return `${Kind}=${Value}`;
      }),
  ),

  {
    key: "restart",
    fields: ["RestartPolicy.Condition", "RestartPolicy.MaxAttempts", `Labels.${RESUME_LABEL}`],
    read: (spec) => usesRestartKey(spec) ? restartValue(spec) : "",
  },
  row(
    "deploy.restart_policy.condition",
    "RestartPolicy.Condition",
    (spec) => usesRestartKey(spec) ? "" : policyOf(spec).Condition,
  ),
  row("deploy.restart_policy.max_attempts", "RestartPolicy.MaxAttempts", (spec) => {
    const { Condition, MaxAttempts } = policyOf(spec);
    const isInRestartKey = usesRestartKey(spec) && Condition === "on-failure";
    return isInRestartKey ? "" : count(MaxAttempts);
  }),
  row(
    "deploy.restart_policy.delay",
    "RestartPolicy.Delay",
    (spec) => duration(policyOf(spec).Delay),
  ),
  row(
    "deploy.restart_policy.window",
    "RestartPolicy.Window",
    (spec) => duration(policyOf(spec).Window),
  ),
];

/**
 * The keys that `field` holds. An object such as `Healthcheck` holds several. All labels together
 * hold none, because most of them have no key.
 */
export function composeKeysIn(field: string): ComposeKey[] {
  const isInside = (other: string) => !field.endsWith("Labels") && other.startsWith(`${field}.`);
  return KEYS.filter(({ fields }) => fields.some((other) => other === field || isInside(other)));
}

const CONTAINER_LABELS = "ContainerSpec.Labels.";

/** The labels in which fleet keeps a key of the file, because Docker's API has no field for it. */
const KEYS_BY_LABEL: ReadonlyMap<string, string> = new Map([
  ...Object.entries(SHARING_LABELS).map(([key, label]) => [label, key] as const),
  [LINKS_LABEL, "links"],
  [CONTAINER_NAME_LABEL, "container_name"],
  [RELABEL_LABEL, "volumes"],
  [`${SETTING_PREFIX}device_requests`, "gpus"],
  [`${SETTING_PREFIX}empty_entrypoint`, "entrypoint"],
  [`${SETTING_PREFIX}literal_environment`, "environment"],
]);

/** The key of a field that has no row in `KEYS`, and whose value is shown as the API has it. */
function keyWithoutRow(field: string): string | undefined {
  if (field.startsWith("Privileges.CredentialSpec")) return "credential_spec";
  if (field.startsWith("Privileges")) return "security_opt";
  if (!field.startsWith(CONTAINER_LABELS)) return undefined;
  const label = field.slice(CONTAINER_LABELS.length);
  const setting = label.startsWith(SETTING_PREFIX) ? label.slice(SETTING_PREFIX.length) : undefined;
  return KEYS_BY_LABEL.get(label) ?? setting;
}

/** The name of `field` in a message: its key, the common parent of its keys, or else `field`. */
export function composeNameOf(field: string): string {
  const [first, ...others] = composeKeysIn(field).map(({ key }) => key);
  if (first === undefined) return keyWithoutRow(field) ?? field;
  const parts = first.split(".");
  const common = parts.filter((part, index) =>
    others.every((key) => key.split(".")[index] === part)
  );
  return common.join(".") || first;
}
