/** Finds what the services of inactive profiles mount, because that is their app's data too. */
import type { ServiceEntry, StackFile, VolumeEntry } from "../stack_file.ts";

export interface InactiveMounts {
  /** The sources of bind mounts, and the files of secrets and configs. */
  readonly paths: readonly string[];
  /** The project's own local volumes, by their keys. */
  readonly volumes: Readonly<Record<string, VolumeEntry>>;
}

/** @param file has the services of all profiles */
export function inactiveMounts(file: StackFile, inactive: readonly string[]): InactiveMounts {
  const services = inactive.map((key) => file.services[key]!);
  const sourcesOf = (type: string): string[] =>
    services.flatMap(({ volumes = [] }) => volumes)
      .flatMap((use) => use.type === type ? use.source ?? [] : []);
  const volumes = sourcesOf("volume").map((key) => [key, file.volumes[key] ?? {}] as const)
    .filter(([, volume]) => !volume.external && !volume.driver_opts);
  const files = services.flatMap((service) => filesOf(file, service));
  return {
    paths: [...new Set([...sourcesOf("bind"), ...files])],
    volumes: Object.fromEntries(volumes),
  };
}

function filesOf(file: StackFile, { secrets = [], configs = [] }: ServiceEntry): string[] {
  return [
    ...secrets.flatMap(({ source = "" }) => file.secrets[source]?.file ?? []),
    ...configs.flatMap(({ source = "" }) => file.configs[source]?.file ?? []),
  ];
}
