import { FleetError } from "../base/errors.ts";
import type { Policy } from "./cluster.ts";
import type { ContainerSpec } from "./container_spec.ts";
import { ownLabel } from "./own_labels.ts";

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
  return (ownLabel(Labels, DEVICES_LABEL) ?? "").split(",").map((text) => text.trim()).filter(
    Boolean,
  )
    .map(parseDevice);
}

/**
 * Parses `HOST[:CONTAINER][:PERMISSIONS]`, as in `docker run --device`. @throws FleetError invalid
 */
export function parseDevice(text: string): HostDevice {
  const parts = text.split(":");
  const [host = "", second, third] = parts;
  const isPath = (part: string | undefined) => part?.startsWith("/") ?? false;
  const container = isPath(second) ? second! : host;
  const permissions = (isPath(second) ? third : second) ?? "rwm";
  if (
    !isPath(host) || parts.length > (isPath(second) ? 3 : 2) || !/^[rwm]{1,3}$/.test(permissions)
  ) {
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
 * The labels for host access that a node applies. An older leader does not check their other
 * spelling, so only the first counts. A newer leader adds it to the tasks that it sends.
 */
export function grantedAccess({ Labels = {} }: ContainerSpec): ContainerSpec {
  const isGranted = ([name]: [string, string]) => [PRIVILEGED_LABEL, DEVICES_LABEL].includes(name);
  return { Labels: Object.fromEntries(Object.entries(Labels).filter(isGranted)) };
}

/**
 * Refuses a container that asks for more access to its host than the cluster's policy allows.
 * @throws FleetError forbidden, invalid
 */
export function checkHostAccess(container: ContainerSpec, policy: Policy | undefined): void {
  if (isPrivileged(container) && !policy?.Privileged) {
    throw new FleetError(
      "forbidden",
      "privileged containers are not allowed on this cluster; " +
        "an administrator can allow them: fleet policy set --privileged",
    );
  }
  const [device] = devicesOf(container);
  if (device && !policy?.Devices) {
    throw new FleetError(
      "forbidden",
      `devices of the host (${device.host}) are not allowed on this cluster; ` +
        "an administrator can allow them: fleet policy set --devices",
    );
  }
}
