/**
 * The parsed flags that `service create` and `service update` share. Durations are in nanoseconds,
 * sizes in bytes, CPUs in units of 10⁻⁹. Flags that were not given are absent.
 */
export interface ServiceFlags {
  readonly detach?: boolean;
  readonly quiet?: boolean;
  readonly workdir?: string;
  readonly user?: string;
  readonly hostname?: string;
  readonly entrypoint?: string;
  readonly credentialSpec?: string;
  readonly capAdd?: readonly string[];
  readonly capDrop?: readonly string[];
  readonly limitCpu?: number;
  readonly limitMemory?: number;
  readonly limitPids?: number;
  readonly reserveCpu?: number;
  readonly reserveMemory?: number;
  readonly memorySwap?: number;
  readonly memorySwappiness?: number;
  readonly stopGracePeriod?: number;
  readonly stopSignal?: string;
  readonly isolation?: string;
  readonly readOnly?: boolean;
  readonly tty?: boolean;
  readonly init?: boolean;
  readonly oomScoreAdj?: number;
  readonly replicas?: number;
  readonly maxConcurrent?: number;
  readonly replicasMaxPerNode?: number;
  readonly restartCondition?: string;
  readonly restartDelay?: number;
  readonly restartMaxAttempts?: number;
  readonly restartWindow?: number;
  readonly restartBackoff?: boolean;
  readonly replicasMin?: string;
  readonly replicasMax?: string;
  readonly targetCpu?: string;
  readonly targetMemory?: string;
  readonly targetRequests?: string;
  readonly cooldown?: string;
  readonly schedule?: string;
  readonly timeZone?: string;
  readonly scheduleOverlap?: string;
  readonly scheduleLate?: string;
  readonly scheduleKeep?: string;
  readonly domain?: readonly string[];
  readonly domainLogin?: readonly string[];
  readonly privileged?: boolean;
  readonly device?: readonly string[];
  readonly updateParallelism?: number;
  readonly updateDelay?: number;
  readonly updateMonitor?: number;
  readonly updateFailureAction?: string;
  readonly updateMaxFailureRatio?: number;
  readonly updateOrder?: string;
  readonly rollbackParallelism?: number;
  readonly rollbackDelay?: number;
  readonly rollbackMonitor?: number;
  readonly rollbackFailureAction?: string;
  readonly rollbackMaxFailureRatio?: number;
  readonly rollbackOrder?: string;
  readonly endpointMode?: string;
  readonly withRegistryAuth?: boolean;
  readonly noResolveImage?: boolean;
  readonly logDriver?: string;
  readonly logOpt?: readonly string[];
  readonly healthCmd?: string;
  readonly healthInterval?: number;
  readonly healthTimeout?: number;
  readonly healthRetries?: number;
  readonly healthStartPeriod?: number;
  readonly healthStartInterval?: number;
  readonly noHealthcheck?: boolean;
}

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
