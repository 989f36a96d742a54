/**
 * A service's settings on one network for which Docker's spec has no field. They are among the
 * attachment's `DriverOpts`, under the names that compose files use.
 */
import { canonicalAddress, isIPv4 } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";
import { ownLabel } from "../labels/own_labels.ts";
import type { ServiceSpec, TaskSpec } from "../services/service_spec.ts";
import { filterValues } from "../../base/records.ts";

const isInteger = (text: string): boolean => /^-?\d{1,9}$/.test(text);
const isLinkLocal = (text: string): boolean =>
  /^(169\.254\.|fe80:)/.test(canonicalAddress(text) ?? "");
const isCanonicalIPv6 = (text: string): boolean =>
  text.includes(":") && canonicalAddress(text) === text;
const isUnicastMac = (text: string): boolean => /^[\da-f][02468ace](:[\da-f]{2}){5}$/i.test(text);
const areLinkLocal = (text: string): boolean => text.split(" ").every(isLinkLocal);
const isInterfaceName = (text: string): boolean => /^[\w.-]{1,15}$/.test(text);

/** Each option's test, and an example for messages. */
const FORMS = {
  ipv4_address: { isValid: isIPv4, example: "10.9.0.53" },
  ipv6_address: { isValid: isCanonicalIPv6, example: "fd00:9::53" },
  mac_address: { isValid: isUnicastMac, example: "02:00:00:00:00:53" },
  link_local_ips: { isValid: areLinkLocal, example: "169.254.9.53" },
  interface_name: { isValid: isInterfaceName, example: "eth1" },
  priority: { isValid: isInteger, example: "100" },
  gw_priority: { isValid: isInteger, example: "100" },
} as const;

export type EndpointOption = keyof typeof FORMS;
export type EndpointOptions = { readonly [Name in EndpointOption]?: string };
export const ENDPOINT_OPTIONS = Object.keys(FORMS) as readonly EndpointOption[];

/** Options whose value only one container on a network can have. */
export const FIXED_OPTIONS = ["ipv4_address", "ipv6_address", "mac_address"] as const;

interface Attachment {
  readonly DriverOpts?: Readonly<Record<string, string>>;
}

export const optionsOf = ({ DriverOpts = {} }: Attachment): EndpointOptions => DriverOpts;

/** The options that are meant for the engine's driver. */
export function driverOptionsOf({ DriverOpts = {} }: Attachment): Record<string, string> {
  return filterValues(DriverOpts, (_, key) => !Object.hasOwn(FORMS, key));
}

/** Why `text` is not a valid value of the option. Undefined if it is valid. */
export function optionProblem(name: EndpointOption, text: string): string | undefined {
  const { isValid, example } = FORMS[name];
  return isValid(text) ? undefined : `"${text}" is not valid: write it like ${example}`;
}

function usesOption(task: TaskSpec | undefined, names: readonly EndpointOption[]): boolean {
  return task?.Networks?.some(({ DriverOpts }) =>
    DriverOpts && names.some((name) => name in DriverOpts)
  ) ?? false;
}

/**
 * Whether the spec asks for a fixed IP or MAC address. Two of its tasks must then never run at the
 * same time.
 */
export const hasFixedAddress = (task: TaskSpec | undefined): boolean =>
  usesOption(task, FIXED_OPTIONS);

/**
 * Refuses malformed options, and a fixed address that two tasks could need at once.
 * @throws FleetError invalid
 */
export function checkEndpointOptions(spec: ServiceSpec): void {
  for (const options of spec.TaskTemplate?.Networks?.map(optionsOf) ?? []) {
    for (const name of ENDPOINT_OPTIONS) {
      const problem = options[name] === undefined ? undefined : optionProblem(name, options[name]);
      if (problem) throw new FleetError("invalid", `${name}: ${problem}`);
    }
  }
  if (!hasFixedAddress(spec.TaskTemplate)) return;
  const advice = adviceForOneTask(spec);
  if (!advice) return;
  throw new FleetError(
    "invalid",
    `only one task at a time can have a fixed address: ${advice}, or remove the address`,
  );
}

/** Whether the service's settings never let two of its tasks run at the same time. */
export const runsOneTask = (spec: ServiceSpec): boolean => adviceForOneTask(spec) === undefined;

/** What to change so that only one task runs at a time. Undefined if that is already so. */
function adviceForOneTask(spec: ServiceSpec): string | undefined {
  const { Mode = {}, Labels } = spec;
  const mostTasks = Math.max(
    Mode.Replicated?.Replicas ?? Mode.ReplicatedJob?.MaxConcurrent ?? 1,
    Number(ownLabel(Labels, "fleet.replicas.max") ?? 1),
  );
  if (Mode.Global || Mode.GlobalJob || mostTasks > 1) return "run one replica";
  if (ownLabel(Labels, "fleet.schedule.overlap") === "both") return "let no runs overlap";
  const orders = [spec.UpdateConfig?.Order, spec.RollbackConfig?.Order];
  return orders.includes("start-first") ? "use the order stop-first" : undefined;
}
