import type { FlagsOf } from "../fleet_command.ts";
import type { addServiceFlags } from "../service/flags.ts";
import { DEVICES_LABEL, parseDevice, PRIVILEGED_LABEL } from "@/src/model/access/host_access.ts";
import { withOwnLabel } from "@/src/model/labels/own_labels.ts";

/**
 * The parsed flags that `service create` and `service update` share. Durations are in nanoseconds,
 * sizes in bytes, CPUs in units of 10⁻⁹. Flags that were not given are absent.
 */
export type ServiceFlags = FlagsOf<typeof addServiceFlags>;

export interface CreateFlags
  extends ServiceFlags, Readonly<Partial<Record<UpdateList, readonly string[]>>> {
  readonly name?: string;
  readonly mode?: "replicated" | "global" | "replicated-job" | "global-job";
  readonly envFile?: readonly string[];
}

/** The lists that `service create` sets, and `service update` edits with `--…-add` and `--…-rm`. */
export type UpdateList =
  | "env"
  | "label"
  | "containerLabel"
  | "mount"
  | "publish"
  | "constraint"
  | "placementPref"
  | "network"
  | "secret"
  | "config"
  | "group"
  | "dns"
  | "dnsOption"
  | "dnsSearch"
  | "host"
  | "sysctl"
  | "ulimit"
  | "genericResource";

export type UpdateFlags =
  & ServiceFlags
  & {
    readonly image?: string;
    readonly args?: string;
    readonly force?: boolean;
    readonly rollback?: boolean;
  }
  & { readonly [K in UpdateList as `${K}Add` | `${K}Rm`]?: readonly string[] };

type Labels = Readonly<Record<string, string>>;

/**
 * Stores `--privileged` and `--device` in the container's labels, because Docker's spec has no
 * fields for them. The given devices replace the old list; `--device ""` empties it.
 * @throws FleetError invalid
 */
export function withHostAccess(
  labels: Labels | undefined,
  { privileged, device }: Pick<ServiceFlags, "privileged" | "device">,
): Labels | undefined {
  if (privileged === undefined && device === undefined) return labels;
  const next = privileged === undefined
    ? labels
    : withOwnLabel(labels, PRIVILEGED_LABEL, privileged ? "true" : undefined);
  const devices = device?.filter((text) => text !== "");
  devices?.forEach(parseDevice);
  return devices ? withOwnLabel(next, DEVICES_LABEL, devices.join(",") || undefined) : next;
}
