/**
 * Reads which access to its host a container asks for, such as privileges or devices, and compares
 * that with the cluster's policy. The policy has two switches, `Privileged` and `Devices`, which an
 * administrator turns on with `fleet policy set`.
 */
import { FleetError } from "../../base/errors.ts";
import type { Policy } from "../cluster/cluster.ts";
import type { ContainerSpec } from "../containers/container_spec.ts";
import { hostSharing } from "../services/sharing.ts";
import { ownLabel } from "../labels/own_labels.ts";
import { settingAccesses } from "./setting_access.ts";

/**
 * Container labels that carry settings for which Docker's service spec has no field. Labels work
 * with standard Docker clients and compose files: both can set labels, and clients preserve labels
 * that they do not recognise. Changing these labels replaces the tasks, like any other change to
 * the container spec.
 */
export const PRIVILEGED_LABEL = "fleet.privileged";
/**
 * Label that lists host devices, separated by commas. Each entry looks like `/dev/fuse` or
 * `/dev/sda:/dev/disk:rw`.
 */
export const DEVICES_LABEL = "fleet.devices";

export interface HostDevice {
  readonly host: string;
  readonly container: string;
  /** Letters from `r`, `w` and `m`. */
  readonly permissions: string;
}

/**
 * Whether a container asks to be privileged.
 * @throws FleetError invalid for a label that is neither true nor false
 */
export function isPrivileged({ Labels }: ContainerSpec): boolean {
  const text = ownLabel(Labels, PRIVILEGED_LABEL) ?? "false";
  if (text !== "true" && text !== "false") {
    throw new FleetError("invalid", `${PRIVILEGED_LABEL}: true or false, not "${text}"`);
  }
  return text === "true";
}

/** The devices that a container asks for. @throws FleetError invalid */
export function devicesOf({ Labels }: ContainerSpec): HostDevice[] {
  const entries = (ownLabel(Labels, DEVICES_LABEL) ?? "").split(",");
  return entries.map((entry) => entry.trim()).filter(Boolean).map(parseDevice);
}

/**
 * Parses `HOST[:CONTAINER][:PERMISSIONS]`, as in `docker run --device`. @throws FleetError invalid
 */
export function parseDevice(text: string): HostDevice {
  const [host = "", ...rest] = text.split(":");
  const container = rest[0]?.startsWith("/") ? rest.shift()! : host;
  const [permissions = "rwm", ...surplus] = rest;
  if (!host.startsWith("/") || surplus.length > 0 || !/^[rwm]{1,3}$/.test(permissions)) {
    throw new FleetError(
      "invalid",
      `device "${text}": write it as /dev/NAME[:/dev/NAME-INSIDE][:rwm]`,
    );
  }
  return { host, container, permissions };
}

/** The device in its long form, which {@link parseDevice} reads. */
export function deviceText({ host, container, permissions }: HostDevice): string {
  return `${host}:${container}:${permissions}`;
}

/**
 * The labels for host access that a node applies. Only the spelling `fleet.NAME` counts, because a
 * stored `io.fleet.NAME` can be unchecked. The leader adds the first spelling for a checked one.
 */
export function grantedAccess({ Labels = {} }: ContainerSpec): ContainerSpec {
  const isGranted = ([name]: [string, string]) => [PRIVILEGED_LABEL, DEVICES_LABEL].includes(name);
  return { Labels: Object.fromEntries(Object.entries(Labels).filter(isGranted)) };
}

/** Access to the host that a switch of the cluster's policy must allow. */
export interface PolicyNeed {
  /** The access as messages name it, in the plural, such as `privileged containers`. */
  readonly what: string;
  readonly setting: "Privileged" | "Devices";
}

/**
 * Everything that a container needs from the policy. `core/access/host_access.ts` has the longer
 * list of settings that need the role of an administrator.
 * @throws FleetError invalid
 */
export function* policyNeeds(container: ContainerSpec): Generator<PolicyNeed, undefined> {
  if (isPrivileged(container)) yield { what: "privileged containers", setting: "Privileged" };
  const entries = hostSharing(container).join(", ");
  if (entries) yield { what: `containers with ${entries}`, setting: "Privileged" };
  const devices = devicesOf(container).map(({ host }) => host);
  if (devices.length > 0) {
    yield { what: `devices of the host (${devices.join(", ")})`, setting: "Devices" };
  }
  for (const { what, setting } of settingAccesses(container)) {
    if (setting) yield { what, setting };
  }
}

/** A container to check against the policy, with its service's name if messages need that. */
export interface Applicant {
  readonly service?: string;
  readonly container: ContainerSpec;
  /** Needs that the container's spec does not show. */
  readonly more?: readonly PolicyNeed[];
}

/** A macvlan or ipvlan network gives containers a network device of their hosts. */
export const lanApplicant = (network: string): Applicant => ({
  container: {},
  more: [{ what: `macvlan and ipvlan networks (${network})`, setting: "Devices" }],
});

const unmetNeeds = (
  { container, more = [] }: Applicant,
  policy: Policy | undefined,
): PolicyNeed[] => [...policyNeeds(container), ...more].filter(({ setting }) => !policy?.[setting]);

/** The flags of `fleet policy set` that these containers lack. */
export function missingFlags(
  applicants: readonly Applicant[],
  policy: Policy | undefined,
): string[] {
  const needs = applicants.flatMap((applicant) => unmetNeeds(applicant, policy));
  return [...new Set(needs.map(({ setting }) => `--${setting.toLowerCase()}`))];
}

/**
 * A message that lists everything the policy refuses, with the one command that allows it.
 * Undefined if the policy allows all of it.
 */
export function policyRefusal(
  applicants: readonly Applicant[],
  policy: Policy | undefined,
): string | undefined {
  const refusals = applicants.flatMap((applicant) => {
    const refused = unmetNeeds(applicant, policy).map(({ what }) => what).join(" and ");
    const prefix = applicant.service === undefined ? "" : `service ${applicant.service}: `;
    return refused ? [`${prefix}${refused} are not allowed on this cluster`] : [];
  });
  if (refusals.length === 0) return undefined;
  const flags = missingFlags(applicants, policy).join(" ");
  return `${refusals.join("; ")}; an administrator can allow them: fleet policy set ${flags}`;
}

/**
 * Refuses a container that asks for more access to its host than the cluster's policy allows.
 * @throws FleetError forbidden, invalid
 */
export function checkHostAccess(container: ContainerSpec, policy: Policy | undefined): void {
  const refusal = policyRefusal([{ container }], policy);
  if (refusal !== undefined) throw new FleetError("forbidden", refusal);
}
