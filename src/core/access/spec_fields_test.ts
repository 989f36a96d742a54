import assert from "node:assert/strict";
import { ConfigSpec } from "../../model/files/config.ts";
import { NetworkSpec } from "../../model/networks/network.ts";
import { SecretSpec } from "../../model/files/secret.ts";
import { ServiceSpec } from "../../model/services/service_spec.ts";

/**
 * Classifies every field of a service's spec. A new field needs a class here, and its check.
 * - `harmless`: acts only on the service's own tasks, or on capacity that all stacks share.
 * - `stack`: can name an object of a stack. `service_change.ts` checks the owner.
 * - `host`: some values reach the host. `host_access.ts` finds them.
 */
type FieldClass = "harmless" | "stack" | "host";
type Fields = Readonly<Record<string, Partial<Record<FieldClass, string>>>>;

const TASK = "TaskTemplate";
const CONTAINER = `${TASK}.ContainerSpec`;
const ROLLOUT = {
  harmless: "Parallelism Delay Monitor MaxFailureRatio Order",
  // An automatic rollback restores all fields of another spec.
  host: "FailureAction",
};
const NETWORK = { harmless: "DriverOpts", stack: "Aliases", host: "Target" };
const FILE = "File.Name File.UID File.GID File.Mode";

/** The names of fields, with spaces, by their parent. A field has its most dangerous class. */
const FIELDS: Fields = {
  "": { harmless: "Backoff", stack: "Name Labels" },
  Mode: { harmless: "Replicated.Replicas Global GlobalJob" },
  "Mode.ReplicatedJob": { harmless: "MaxConcurrent TotalCompletions" },
  UpdateConfig: ROLLOUT,
  RollbackConfig: ROLLOUT,
  Networks: NETWORK,
  EndpointSpec: { harmless: "Mode" },
  "EndpointSpec.Ports": {
    harmless: "Name Protocol TargetPort PublishMode",
    stack: "PublishedPort Count",
  },
  [TASK]: { harmless: "ForceUpdate", host: "Runtime LogDriver.Name LogDriver.Options" },
  [`${TASK}.Networks`]: NETWORK,
  [`${TASK}.NetworkAttachmentSpec`]: { host: "ContainerID Nameservers Fixed Idle LastAddress" },
  [`${TASK}.NetworkAttachmentSpec.Connect`]: { host: "Links DriverOpts GwPriority Address6" },
  [`${TASK}.Resources`]: { harmless: "SwapBytes MemorySwappiness" },
  [`${TASK}.Resources.Limits`]: { harmless: "NanoCPUs MemoryBytes Pids" },
  [`${TASK}.Resources.Reservations`]: { harmless: "NanoCPUs MemoryBytes" },
  [`${TASK}.Resources.Reservations.GenericResources`]: {
    harmless: "NamedResourceSpec.Kind NamedResourceSpec.Value " +
      "DiscreteResourceSpec.Kind DiscreteResourceSpec.Value",
  },
  [`${TASK}.RestartPolicy`]: { harmless: "Condition Delay MaxAttempts Window" },
  [`${TASK}.Placement`]: {
    harmless: "Constraints Preferences.Spread.SpreadDescriptor MaxReplicas " +
      "Platforms.Architecture Platforms.OS",
  },
  [CONTAINER]: {
    // The engine accepts only sysctls of the container's own namespaces.
    harmless: "Command Args Env Dir User Groups Init StopSignal TTY OpenStdin ReadOnly " +
      "StopGracePeriod Hosts Isolation Sysctls CapabilityDrop PullOptions.RegistryAuth",
    stack: "Image Hostname",
    host: "Labels CapabilityAdd OomScoreAdj",
  },
  [`${CONTAINER}.Ulimits`]: { host: "Name Hard Soft" },
  [`${CONTAINER}.DNSConfig`]: { harmless: "Nameservers Search Options" },
  [`${CONTAINER}.Healthcheck`]: {
    harmless: "Test Interval Timeout StartPeriod StartInterval Retries",
  },
  [`${CONTAINER}.Secrets`]: { harmless: `${FILE} SecretName`, stack: "SecretID" },
  [`${CONTAINER}.Configs`]: { harmless: `${FILE} ConfigName Runtime`, stack: "ConfigID" },
  [`${CONTAINER}.Privileges`]: {
    harmless: "NoNewPrivileges",
    host: "Seccomp.Mode Seccomp.Profile AppArmor.Mode",
  },
  [`${CONTAINER}.Privileges.CredentialSpec`]: { host: "Config File Registry" },
  [`${CONTAINER}.Privileges.SELinuxContext`]: { host: "Disable User Role Type Level" },
  [`${CONTAINER}.Mounts`]: {
    harmless: "Target Consistency ImageOptions.Subpath",
    host: "Type Source ReadOnly",
  },
  [`${CONTAINER}.Mounts.TmpfsOptions`]: { harmless: "SizeBytes Mode Options" },
  [`${CONTAINER}.Mounts.BindOptions`]: {
    host: "Propagation NonRecursive CreateMountpoint ReadOnlyNonRecursive ReadOnlyForceRecursive",
  },
  [`${CONTAINER}.Mounts.VolumeOptions`]: {
    harmless: "NoCopy Labels",
    stack: "Subpath",
    host: "DriverConfig.Name DriverConfig.Options",
  },
};

/** `changes.ts` checks these. The allocator refuses a VNI or a subnet that another network has. */
const NETWORK_FIELDS: Fields = {
  "": { harmless: "IPv6Enabled Internal Attachable Scope", stack: "Name Labels", host: "Ingress" },
  Driver: { harmless: "Options", host: "Name" },
  IPAMOptions: { harmless: "Driver Options" },
  "IPAMOptions.Config": { harmless: "IPRange Gateway AuxiliaryAddresses", host: "Subnet" },
};
/** A template reads only its own task's secrets and configs. */
const CONFIG_FIELDS: Fields = {
  "": { harmless: "Data Templating.Name Templating.Options", stack: "Name Labels" },
};
/** fleet runs no driver for secrets. */
const SECRET_FIELDS: Fields = { ...CONFIG_FIELDS, Driver: { harmless: "Name Options" } };

/** The paths of all classified fields, such as `TaskTemplate.Runtime`. */
const classifiedFields = (fields: Fields): string[] =>
  Object.entries(fields).flatMap(([parent, classes]) =>
    Object.values(classes).flatMap((names) => names.split(" "))
      .map((name) => parent ? `${parent}.${name}` : name)
  );

interface Schema {
  readonly type: string;
  readonly wrapped?: Schema;
  readonly item?: Schema;
  readonly entries?: Readonly<Record<string, Schema>>;
}

function fieldsOf({ wrapped, item, entries = {} }: Schema, path: string[] = []): string[] {
  const inner = wrapped ?? item;
  if (inner) return fieldsOf(inner, path);
  const found = Object.entries(entries).flatMap(([key, one]) => fieldsOf(one, [...path, key]));
  return found.length > 0 ? found : [path.join(".")];
}

Deno.test("every field of a spec is harmless, owned by a stack or host access", () => {
  assert.deepEqual(classifiedFields(FIELDS).sort(), fieldsOf(ServiceSpec).sort());
  assert.deepEqual(classifiedFields(NETWORK_FIELDS).sort(), fieldsOf(NetworkSpec).sort());
  assert.deepEqual(classifiedFields(CONFIG_FIELDS).sort(), fieldsOf(ConfigSpec).sort());
  assert.deepEqual(classifiedFields(SECRET_FIELDS).sort(), fieldsOf(SecretSpec).sort());
});
