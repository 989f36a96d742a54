import type { FlagsOf } from "../fleet_command.ts";
import type { addServiceFlags } from "../service/flags.ts";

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
