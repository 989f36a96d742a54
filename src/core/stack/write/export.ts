/** Builds a compose file from a running stack. */
import type { Mount } from "../../../model/containers/container_spec.ts";
import type { ServiceSpec, TaskSpec } from "../../../model/services/service_spec.ts";
import { dropEmpty } from "../convert/convert_service.ts";
import { soleEngineNetwork } from "../convert/sharing.ts";
import { STACK_LABEL } from "../naming.ts";
import { rulesEntry, rulesOfServices } from "../rules.ts";
import type { FileEntry, NetworkEntry, StackFile, VolumeEntry } from "../stack_file.ts";
import { exportService, type Keys, shortName, withoutLabels } from "./export_service.ts";

/** The objects of a running stack. Networks are referred to by name, not by id. */
export interface RunningStack {
  readonly services: readonly ServiceSpec[];
  /**
   * Networks by name, including every network that the services use. Networks that do not belong to
   * the stack are marked `external`.
   */
  readonly networks: Readonly<Record<string, NetworkEntry>>;
  /**
   * The stack's own configs that can be inlined in a compose file, by name. All other configs are
   * exported as `external`.
   */
  readonly configs: Readonly<Record<string, Pick<FileEntry, "content" | "labels">>>;
}

/**
 * Builds a compose file that describes a running stack. Deploying this file leaves the stack
 * unchanged, apart from settings that a compose file cannot express. Secrets are marked `external`,
 * because their data cannot be read. Objects that do not belong to the stack are also `external`.
 */
export function exportStack(stack: string, running: RunningStack): StackFile {
  const keys = keysOf(stack, running.services);
  const source: ExportSource = { stack, running, keys };
  const collect = <T>(entriesOf: (spec: ServiceSpec, source: ExportSource) => [string, T][]) =>
    Object.fromEntries(running.services.flatMap((spec) => entriesOf(spec, source)));
  return {
    services: collect((spec) => [[shortName(stack, spec.Name), exportService(stack, spec, keys)]]),
    networks: collect(usedNetworks),
    volumes: collect(usedVolumes),
    secrets: collect(usedSecrets),
    configs: collect(usedConfigs),
    extensions: rulesEntry(rulesOfServices(running.services)),
  };
}

interface ExportSource {
  readonly stack: string;
  readonly running: RunningStack;
  readonly keys: Keys;
}

/** An entry needs a `name` only if its name in the cluster differs from the default. */
function nameField(stack: string, key: string, name: string): { name?: string } {
  return name === `${stack}_${key}` ? {} : { name };
}

function usedNetworks(
  spec: ServiceSpec,
  { stack, running, keys }: ExportSource,
): [string, NetworkEntry][] {
  // `network_mode` names such a network, and needs no declaration.
  if (soleEngineNetwork(spec) !== undefined) return [];
  return (spec.TaskTemplate?.Networks ?? []).flatMap(
    ({ Target: name = "" }): [string, NetworkEntry][] => {
      const key = keys.network(name);
      const entry = running.networks[name] ?? { external: true };
      if (key === "default" && Object.keys(entry).length === 0) return [];
      if (entry.external) return [[key, { name, external: true }]];
      return [[key, { ...nameField(stack, key, name), ...entry }]];
    },
  );
}

function usedVolumes(spec: ServiceSpec, { stack, keys }: ExportSource): [string, VolumeEntry][] {
  return (spec.TaskTemplate?.ContainerSpec?.Mounts ?? []).flatMap(
    (mount): [string, VolumeEntry][] => {
      if (mount.Type !== "volume" || !mount.Source) return [];
      const key = keys.volume(mount.Source);
      return [[key, volumeEntry(stack, mount, nameField(stack, key, mount.Source))]];
    },
  );
}

function usedSecrets(spec: ServiceSpec, { keys }: ExportSource): [string, FileEntry][] {
  const uses = spec.TaskTemplate?.ContainerSpec?.Secrets ?? [];
  return uses.map(({ SecretName: name = "" }) => [keys.secret(name), { name, external: true }]);
}

function usedConfigs(
  spec: ServiceSpec,
  { stack, running, keys }: ExportSource,
): [string, FileEntry][] {
  return (spec.TaskTemplate?.ContainerSpec?.Configs ?? []).map(({ ConfigName: name = "" }) => {
    const key = keys.config(name);
    const inline = running.configs[name];
    return [key, inline ? { ...nameField(stack, key, name), ...inline } : { name, external: true }];
  });
}

/**
 * An object's key in the file is its name without the stack prefix. If another object already has
 * that shortened name, the key is the full name.
 */
function keysOf(stack: string, services: readonly ServiceSpec[]): Keys {
  const keys = (namesIn: (task: TaskSpec) => readonly (string | undefined)[] | undefined) => {
    const names = new Set(services.flatMap(({ TaskTemplate = {} }) => namesIn(TaskTemplate) ?? []));
    return (name: string) => {
      const short = shortName(stack, name);
      return names.has(short) ? name : short;
    };
  };
  return {
    network: keys(({ Networks }) => Networks?.map(({ Target }) => Target)),
    secret: keys(({ ContainerSpec }) => ContainerSpec?.Secrets?.map((use) => use.SecretName)),
    config: keys(({ ContainerSpec }) => ContainerSpec?.Configs?.map((use) => use.ConfigName)),
    volume: keys(({ ContainerSpec }) =>
      ContainerSpec?.Mounts?.filter(({ Type }) => Type === "volume").map(({ Source }) => Source)
    ),
  };
}

/** A volume without the stack's label was not created by the stack, and is `external`. */
function volumeEntry(stack: string, mount: Mount, own: { name?: string }): VolumeEntry {
  const options = mount.VolumeOptions;
  const source = mount.Source ?? "";
  if (options?.Labels?.[STACK_LABEL] !== stack) return { name: source, external: true };
  return dropEmpty<VolumeEntry>({
    name: own.name,
    driver: options.DriverConfig?.Name,
    driver_opts: { ...options.DriverConfig?.Options },
    labels: withoutLabels(options.Labels, [STACK_LABEL]),
  });
}
