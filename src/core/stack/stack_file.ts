/** The types of a compose file after it has been read. */
import type { Condition } from "../../model/services/dependencies.ts";
import type {
  ContainerSettings,
  DeviceRequest,
} from "../../model/containers/container_settings.ts";

/**
 * A compose file, or several merged ones, in the long form: short syntaxes are expanded, durations
 * are in nanoseconds, sizes in bytes, and CPUs in billionths. Field names match the compose format.
 */
export interface StackFile {
  readonly version?: string;
  /** The top-level `name`, which is the stack's name unless the command line gives one. */
  readonly name?: string;
  readonly services: Readonly<Record<string, ServiceEntry>>;
  /** Services of other profiles whose images the builds of `services` need. */
  readonly bases?: Readonly<Record<string, ServiceEntry>>;
  readonly networks: Readonly<Record<string, NetworkEntry>>;
  readonly volumes: Readonly<Record<string, VolumeEntry>>;
  readonly secrets: Readonly<Record<string, FileEntry>>;
  readonly configs: Readonly<Record<string, FileEntry>>;
  /** The top-level `x-…` entries. */
  readonly extensions: Readonly<Record<string, unknown>>;
}

export type Texts = Readonly<Record<string, string>>;

/** How an image is built. Folders are absolute. */
export interface Build {
  /** A folder, or an address that the builder understands. */
  context: string;
  dockerfile?: string;
  dockerfile_inline?: string;
  target?: string;
  /** If a value is null, it is taken from the variable with the same name. */
  args?: Record<string, string | null>;
  secrets?: { source: string; target?: string }[];
  platforms?: string[];
  labels?: Record<string, string>;
  additional_contexts?: Record<string, string>;
  cache_from?: string[];
  extra_hosts?: string[];
  network?: string;
  no_cache?: boolean;
  pull?: boolean;
  shm_size?: number;
  ssh?: string[];
  cache_to?: string[];
  entitlements?: string[];
  no_cache_filter?: string[];
  privileged?: boolean;
  provenance?: string;
  sbom?: string;
  tags?: string[];
  ulimits?: Record<string, { soft: number; hard: number }>;
}

/** Container settings that have no key in a compose file, or whose key has another form. */
type Derived =
  | "device_requests"
  | "empty_entrypoint"
  | "literal_environment"
  | "pull_policy"
  | "tmpfs";

/** The keys of `read_settings.ts`. Their values are written to a file as they are. */
export interface SettingKeys extends Omit<ContainerSettings, Derived> {
  /** In CPUs, such as 1.5, and not in billionths like the CPUs under `deploy`. */
  cpus?: number;
  gpus?: DeviceRequest[];
  /** Absolute paths. The loader moves their contents to `labels`. */
  label_file?: string[];
  mem_limit?: number;
  pids_limit?: number;
  pull_policy?: "always" | "build" | "missing" | "never";
}

export interface ServiceEntry extends SettingKeys {
  /** Whether `fleet compose up` shows the output. */
  attach?: boolean;
  build?: Build;
  cap_add?: string[];
  cap_drop?: string[];
  command?: string[];
  configs?: FileUse[];
  container_name?: string;
  credential_spec?: { config?: string; file?: string; registry?: string };
  depends_on?: Record<string, Dependency>;
  deploy?: Deploy;
  /** `HOST:CONTAINER:PERMISSIONS`, or a CDI name. */
  devices?: string[];
  dns?: string[];
  dns_opt?: string[];
  dns_search?: string[];
  entrypoint?: string[];
  env_file?: EnvFile[];
  /** null for a name without a value. */
  environment?: Record<string, string | null>;
  external_links?: string[];
  /** `name:address`. */
  extra_hosts?: string[];
  group_add?: string[];
  healthcheck?: Healthcheck;
  hostname?: string;
  image?: string;
  init?: boolean;
  ipc?: string;
  isolation?: string;
  labels?: Record<string, string>;
  /** `SERVICE` or `SERVICE:ALIAS`. */
  links?: string[];
  mac_address?: string;
  logging?: { driver?: string; options?: Record<string, string> };
  network_mode?: string;
  networks?: Record<string, NetworkUse>;
  oom_score_adj?: number;
  pid?: string;
  ports?: Port[];
  privileged?: boolean;
  profiles?: string[];
  read_only?: boolean;
  restart?: string;
  secrets?: FileUse[];
  stdin_open?: boolean;
  stop_grace_period?: number;
  stop_signal?: string;
  sysctls?: Record<string, string>;
  tmpfs?: string[];
  tty?: boolean;
  ulimits?: Record<string, { soft: number; hard: number }>;
  use_api_socket?: boolean;
  user?: string;
  volumes?: VolumeUse[];
  volumes_from?: string[];
  working_dir?: string;
  /** A fleet extension: the domain names at which browsers reach the service. */
  "x-domains"?: string[];
}

export interface EnvFile {
  path: string;
  required: boolean;
  /**
   * Set by `format: raw`. Suppresses the note that Docker Compose would treat quotes and other
   * special characters in the file's values differently.
   */
  raw?: true;
}

export interface Dependency {
  condition: Condition;
  /** A deployment that replaces the dependency's tasks also replaces this service's. */
  restart?: true;
  required: boolean;
}

/** An item of a service's `secrets` or `configs`. `source` is its key at the top level. */
export interface FileUse {
  source: string;
  target?: string;
  uid?: string;
  gid?: string;
  mode?: number;
}

export interface Healthcheck {
  disable?: boolean;
  test?: string[];
  interval?: number;
  timeout?: number;
  start_period?: number;
  start_interval?: number;
  retries?: number;
}

/** A service's options on one of its networks. */
export interface NetworkUse {
  aliases?: string[];
  ipv4_address?: string;
  ipv6_address?: string;
  mac_address?: string;
  link_local_ips?: string[];
  interface_name?: string;
  priority?: number;
  gw_priority?: number;
  driver_opts?: Record<string, string>;
}

export interface Port {
  name?: string;
  mode: string;
  host_ip?: string;
  target: number;
  published?: number;
  protocol: string;
}

/** An item of a service's `volumes`: a mount of any type. */
export interface VolumeUse {
  type: string;
  source?: string;
  target?: string;
  read_only?: boolean;
  consistency?: string;
  bind?: { propagation?: string; create_host_path?: boolean; recursive?: string; selinux?: string };
  volume?: { nocopy?: boolean; subpath?: string; labels?: Texts };
  tmpfs?: { size?: number; mode?: number };
  image?: { subpath?: string };
}

/** The value of `update_config` or `rollback_config`. */
export interface Rollout {
  parallelism?: number;
  delay?: number;
  failure_action?: string;
  monitor?: number;
  max_failure_ratio?: number;
  order?: string;
}

export interface Deploy {
  mode?: string;
  replicas?: number;
  labels?: Record<string, string>;
  update_config?: Rollout;
  rollback_config?: Rollout;
  resources?: {
    limits?: { cpus?: number; memory?: number; pids?: number };
    reservations?: {
      cpus?: number;
      memory?: number;
      devices?: DeviceRequest[];
      generic_resources?: { kind: string; value: number }[];
    };
  };
  restart_policy?: { condition?: string; delay?: number; max_attempts?: number; window?: number };
  placement?: { constraints?: string[]; preferences?: string[]; max_replicas_per_node?: number };
  endpoint_mode?: string;
}

export interface NetworkEntry {
  name?: string;
  external?: boolean;
  driver?: string;
  driver_opts?: Record<string, string>;
  ipam?: {
    options?: Record<string, string>;
    driver?: string;
    config?: {
      subnet?: string;
      ip_range?: string;
      gateway?: string;
      aux_addresses?: Record<string, string>;
    }[];
  };
  internal?: boolean;
  attachable?: boolean;
  enable_ipv6?: boolean;
  labels?: Record<string, string>;
}

export interface VolumeEntry {
  name?: string;
  external?: boolean;
  driver?: string;
  driver_opts?: Record<string, string>;
  labels?: Record<string, string>;
}

/**
 * A secret or config, with exactly one of `external`, `file`, `content`, `environment` and
 * `driver`.
 */
export interface FileEntry {
  name?: string;
  external?: boolean;
  /** Absolute path. */
  file?: string;
  content?: string;
  /** The name of the variable that has the data. */
  environment?: string;
  driver?: string;
  driver_opts?: Record<string, string>;
  template_driver?: string;
  labels?: Record<string, string>;
}
