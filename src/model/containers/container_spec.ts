/**
 * The schema of Docker's ContainerSpec and its parts: mounts, health check, secrets and configs.
 * The fields are those of the Engine API.
 */
import { bool, type Infer, int, labels, list, obj, opt, str, uint } from "../json.ts";
import { Driver } from "../meta.ts";

/**
 * A mount of a container. `Type` can be any text here: `validate_service.ts` checks it, with an
 * error that lists the valid types.
 */
export const Mount = obj({
  Type: opt(str),
  Source: opt(str),
  Target: opt(str),
  ReadOnly: opt(bool),
  Consistency: opt(str),
  BindOptions: opt(obj({
    Propagation: opt(str),
    NonRecursive: opt(bool),
    CreateMountpoint: opt(bool),
    ReadOnlyNonRecursive: opt(bool),
    ReadOnlyForceRecursive: opt(bool),
  })),
  VolumeOptions: opt(obj({
    NoCopy: opt(bool),
    Labels: opt(labels),
    DriverConfig: opt(Driver),
    Subpath: opt(str),
  })),
  ImageOptions: opt(obj({ Subpath: opt(str) })),
  TmpfsOptions: opt(obj({ SizeBytes: opt(int), Mode: opt(uint), Options: opt(list(list(str))) })),
});
export type Mount = Infer<typeof Mount>;

/**
 * A container's health check. Durations are in nanoseconds. A duration of 0 selects the value from
 * the image, or the engine's default if the image sets no value.
 */
export const HealthConfig = obj({
  Test: opt(list(str)),
  Interval: opt(int),
  Timeout: opt(int),
  StartPeriod: opt(int),
  StartInterval: opt(int),
  Retries: opt(int),
});
export type HealthConfig = Infer<typeof HealthConfig>;

const File = obj({ Name: opt(str), UID: opt(str), GID: opt(str), Mode: opt(uint) });

export const SecretReference = obj({
  File: opt(File),
  SecretID: opt(str),
  SecretName: opt(str),
});
export type SecretReference = Infer<typeof SecretReference>;

export const ConfigReference = obj({
  File: opt(File),
  Runtime: opt(obj({})),
  ConfigID: opt(str),
  ConfigName: opt(str),
});
export type ConfigReference = Infer<typeof ConfigReference>;

const Privileges = obj({
  CredentialSpec: opt(obj({ Config: opt(str), File: opt(str), Registry: opt(str) })),
  SELinuxContext: opt(obj({
    Disable: opt(bool),
    User: opt(str),
    Role: opt(str),
    Type: opt(str),
    Level: opt(str),
  })),
  Seccomp: opt(obj({ Mode: opt(str), Profile: opt(str) })),
  AppArmor: opt(obj({ Mode: opt(str) })),
  NoNewPrivileges: opt(bool),
});

/** The container of a task: Docker's ContainerSpec. */
export const ContainerSpec = obj({
  Image: opt(str),
  Labels: opt(labels),
  Command: opt(list(str)),
  Args: opt(list(str)),
  Hostname: opt(str),
  Env: opt(list(str)),
  Dir: opt(str),
  User: opt(str),
  Groups: opt(list(str)),
  Privileges: opt(Privileges),
  Init: opt(bool),
  StopSignal: opt(str),
  TTY: opt(bool),
  OpenStdin: opt(bool),
  ReadOnly: opt(bool),
  Mounts: opt(list(Mount)),
  StopGracePeriod: opt(int),
  Healthcheck: opt(HealthConfig),
  Hosts: opt(list(str)),
  DNSConfig: opt(obj({
    Nameservers: opt(list(str)),
    Search: opt(list(str)),
    Options: opt(list(str)),
  })),
  Secrets: opt(list(SecretReference)),
  Configs: opt(list(ConfigReference)),
  Isolation: opt(str),
  Sysctls: opt(labels),
  CapabilityAdd: opt(list(str)),
  CapabilityDrop: opt(list(str)),
  Ulimits: opt(list(obj({ Name: opt(str), Hard: opt(int), Soft: opt(int) }))),
  OomScoreAdj: opt(int),
  /**
   * Internal: credentials for pulling the image, from the header X-Registry-Auth. The API never
   * returns them.
   */
  PullOptions: opt(obj({ RegistryAuth: opt(str) })),
});
export type ContainerSpec = Infer<typeof ContainerSpec>;
