/**
 * The spec of a service, which is everything that a user sets. The fields are those of Docker's
 * API, unless a comment says otherwise.
 */
import { ContainerSpec } from "../containers/container_spec.ts";
import { bool, type Infer, int, labels, list, num, obj, opt, str, uint } from "../json.ts";
import { annotationFields, Driver } from "../meta.ts";

/**
 * Resources that engines cannot measure, such as GPUs. `Value` is a count in
 * `DiscreteResourceSpec`, and the name of a single unit in `NamedResourceSpec`.
 */
export const GenericResource = obj({
  NamedResourceSpec: opt(obj({ Kind: opt(str), Value: opt(str) })),
  DiscreteResourceSpec: opt(obj({ Kind: opt(str), Value: opt(int) })),
});
export type GenericResource = Infer<typeof GenericResource>;

/** CPUs in units of 10⁻⁹, memory in bytes. */
export const Resources = obj({
  NanoCPUs: opt(int),
  MemoryBytes: opt(int),
  GenericResources: opt(list(GenericResource)),
});
export type Resources = Infer<typeof Resources>;

const Limits = obj({ NanoCPUs: opt(int), MemoryBytes: opt(int), Pids: opt(int) });

/** `Condition` is none, on-failure or any; `Delay` and `Window` are in nanoseconds. */
export const RestartPolicy = obj({
  Condition: opt(str),
  Delay: opt(int),
  MaxAttempts: opt(uint),
  Window: opt(int),
});
export type RestartPolicy = Infer<typeof RestartPolicy>;

export const Platform = obj({ Architecture: opt(str), OS: opt(str) });
export type Platform = Infer<typeof Platform>;

export const Placement = obj({
  Constraints: opt(list(str)),
  Preferences: opt(list(obj({ Spread: opt(obj({ SpreadDescriptor: opt(str) })) }))),
  MaxReplicas: opt(uint),
  Platforms: opt(list(Platform)),
});
export type Placement = Infer<typeof Placement>;

export const NetworkAttachmentConfig = obj({
  Target: opt(str),
  Aliases: opt(list(str)),
  DriverOpts: opt(labels),
});
export type NetworkAttachmentConfig = Infer<typeof NetworkAttachmentConfig>;

/** Docker's TaskSpec: everything that one task of the service needs. */
export const TaskSpec = obj({
  ContainerSpec: opt(ContainerSpec),
  /** Internal: set for a standalone container that a user has attached to a cluster network. */
  NetworkAttachmentSpec: opt(obj({
    ContainerID: opt(str),
    /** The container's own DNS servers. They resolve the names that the cluster does not know. */
    Nameservers: opt(list(str)),
    /** True if the user chose the container's address. */
    Fixed: opt(bool),
    /**
     * Set if the node must connect the container itself, because `fleet network share` has removed
     * its local network. These are its further settings there.
     */
    Connect: opt(
      obj({ Links: list(str), DriverOpts: labels, GwPriority: int, Address6: opt(str) }),
    ),
    /**
     * True if the container is not running. An idle container's names do not resolve, and it has no
     * address unless one is reserved for it.
     */
    Idle: opt(bool),
    /**
     * The address that the container released when it stopped. The container gets this address
     * again, unless the address is in use by then.
     */
    LastAddress: opt(str),
  })),
  Resources: opt(obj({
    Limits: opt(Limits),
    Reservations: opt(Resources),
    SwapBytes: opt(int),
    MemorySwappiness: opt(int),
  })),
  RestartPolicy: opt(RestartPolicy),
  Placement: opt(Placement),
  Networks: opt(list(NetworkAttachmentConfig)),
  LogDriver: opt(Driver),
  ForceUpdate: opt(uint),
  Runtime: opt(str),
});
export type TaskSpec = Infer<typeof TaskSpec>;

/** `Parallelism` 0 updates all tasks at once; `Delay` and `Monitor` are in nanoseconds. */
export const UpdateConfig = obj({
  Parallelism: opt(uint),
  Delay: opt(int),
  FailureAction: opt(str),
  Monitor: opt(int),
  MaxFailureRatio: opt(num),
  Order: opt(str),
});
export type UpdateConfig = Infer<typeof UpdateConfig>;

export const PortConfig = obj({
  Name: opt(str),
  Protocol: opt(str),
  TargetPort: opt(uint),
  PublishedPort: opt(uint),
  PublishMode: opt(str),
  /**
   * fleet's own field, which makes the entry a range: the number of consecutive ports, beginning at
   * `TargetPort` and `PublishedPort`. See `port_ranges.ts`.
   */
  Count: opt(uint),
});
export type PortConfig = Infer<typeof PortConfig>;

export const EndpointSpec = obj({ Mode: opt(str), Ports: opt(list(PortConfig)) });
export type EndpointSpec = Infer<typeof EndpointSpec>;

/** At most one field is set. If none is set, the service is replicated. */
export const ServiceMode = obj({
  Replicated: opt(obj({ Replicas: opt(uint) })),
  Global: opt(obj({})),
  ReplicatedJob: opt(obj({ MaxConcurrent: opt(uint), TotalCompletions: opt(uint) })),
  GlobalJob: opt(obj({})),
});
export type ServiceMode = Infer<typeof ServiceMode>;

export const ServiceSpec = obj({
  ...annotationFields,
  TaskTemplate: opt(TaskSpec),
  Mode: opt(ServiceMode),
  UpdateConfig: opt(UpdateConfig),
  RollbackConfig: opt(UpdateConfig),
  /** Some of Docker's clients set the networks here instead of in `TaskTemplate`. */
  Networks: opt(list(NetworkAttachmentConfig)),
  EndpointSpec: opt(EndpointSpec),
  /** fleet's own field: false turns off the growing delay between restarts in a crash loop. */
  Backoff: opt(bool),
});
export type ServiceSpec = Infer<typeof ServiceSpec>;
