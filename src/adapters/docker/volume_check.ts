import { dirname } from "node:path";
import { cleanPath, isInside } from "../../model/data/data_names.ts";
import { folderOfClone, isOfClone } from "../../model/stacks/clone.ts";
import { PLAIN_VOLUMES_LABEL, plainVolumes } from "../../model/data/plain_volumes.ts";
import { optionHoldsValue } from "../../model/access/spec_values.ts";
import type { Task } from "../../model/tasks/task.ts";
import { type EngineApi, engineFind } from "./engine.ts";
import { PROJECT_LABEL } from "../../model/stacks/compose_labels.ts";
import { dataTitle } from "../../model/data/data_title.ts";

/** The fields of a mount in the create request that this check reads. */
export interface WantedMount {
  readonly Type?: unknown;
  readonly Source?: unknown;
  readonly VolumeOptions?: {
    readonly Labels?: Readonly<Record<string, string>>;
    readonly DriverConfig?: {
      readonly Name?: string;
      readonly Options?: Readonly<Record<string, string>>;
    };
  };
}

export interface VolumeSettings {
  readonly Driver: string;
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
}

const LOCAL = "local";
const STACK_LABEL = "com.docker.stack.namespace";

/**
 * Rejects an existing volume whose options differ from those of the task's mount. The engine
 * applies a mount's options only when it creates the volume. Without this check, an NFS volume
 * whose address has changed would silently keep using the old server. Also rejects a volume with a
 * driver or options, or of another project of Compose, if a person without host access has added it to the service.
 * @throws Error naming the volume, the node, the difference and the fix
 */
export async function checkVolumes(
  engine: EngineApi,
  task: Task,
  mounts: readonly WantedMount[],
  hostname: string,
  signal: AbortSignal,
): Promise<void> {
  const service = task.ServiceAnnotations?.Name ?? "the service";
  const plain = plainVolumes(task.ServiceAnnotations?.Labels);
  for (const mount of mounts) {
    const name = mount.Source;
    if (mount.Type !== "volume" || typeof name !== "string" || name === "") continue;
    const wanted = mount.VolumeOptions?.DriverConfig;
    const mustBePlain = plain.includes(name) && isPlain(wanted?.Name, wanted?.Options);
    if (!mustBePlain && !wanted && !stackOf(mount.VolumeOptions)) continue;
    const path = `/volumes/${encodeURIComponent(name)}`;
    const volume = await engineFind<VolumeSettings>(engine, path, signal);
    if (volume && mustBePlain && !isPlain(volume.Driver, volume.Options)) {
      throw new Error(
        `volume ${name} on node ${hostname} has a driver or options, which only administrators may use: give the volume a new name, or ask for "fleet service update --label-rm ${PLAIN_VOLUMES_LABEL} ${service}"`,
      );
    }
    const isOwnOfClone = isOfClone(task.Spec) && !wanted;
    if (volume && isOwnOfClone && !isPlain(volume.Driver, volume.Options)) {
      throw new Error(
        `volume ${name} on node ${hostname} has a driver or options, so it can lead out of the clone: give the volume a new name`,
      );
    }
    const project = volume?.Labels?.[PROJECT_LABEL];
    if (mustBePlain && project && project !== stackOf(task.ServiceAnnotations)) {
      throw new Error(
        `volume ${name} on node ${hostname} belongs to the project ${project} of Docker Compose: give the volume a new name, or ask for "fleet service update --label-rm ${PLAIN_VOLUMES_LABEL} ${service}"`,
      );
    }
    const difference = volume && differenceOf(mount, volume);
    if (!difference) continue;
    throw new Error(
      `volume ${name} on node ${hostname} was made with other options (${difference}): give the volume a new name, or scale ${service} to 0, run "docker volume rm ${name}" on ${hostname} and deploy again`,
    );
  }
}

/**
 * The engine follows links in the path of a bind mount. A clone's copy has the original's links, and
 * these can lead to the original's data.
 * @throws Error if one of a clone's own paths leads out of its folder
 */
export async function checkOwnPaths(
  task: Task,
  folder: string = folderOfClone(stackOf(task.ServiceAnnotations) ?? ""),
): Promise<void> {
  if (!isOfClone(task.Spec)) return;
  for (const { Type = "bind", Source = "" } of task.Spec.ContainerSpec?.Mounts ?? []) {
    if (Type !== "bind" || !await leadsOutOf(folder, cleanPath(Source))) continue;
    throw new Error(`${Source} is behind a link that leads out of the clone: remove that link`);
  }
}

/** The engine creates what is missing, so the nearest part of the path that exists decides. */
async function leadsOutOf(folder: string, path: string): Promise<boolean> {
  if (!isInside(path, folder)) return false;
  if (!await Deno.lstat(path).catch(() => undefined)) return leadsOutOf(folder, dirname(path));
  const real = await Deno.realPath(path).catch(() => "");
  return !isInside(`${real}/`, await Deno.realPath(folder));
}

/** @throws Error if a folder is not the one that was born at its time in `births` */
export async function checkBirths(births: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, birth] of Object.entries(births)) {
    const found = await Deno.stat(path).catch(() => undefined);
    if (found?.birthtime?.toISOString() === birth) continue;
    throw new Error(`${dataTitle(path)} is missing or was made anew: mount its disk`);
  }
}

const isPlain = (driver: string | undefined, options: VolumeSettings["Options"]): boolean =>
  (driver || LOCAL) === LOCAL && Object.keys(options ?? {}).length === 0;

/**
 * Describes how the existing volume's driver or options differ from those of the mount. Returns
 * undefined if they match or cannot be compared.
 */
function differenceOf({ VolumeOptions }: WantedMount, volume: VolumeSettings): string | undefined {
  const { Name, Options = {} } = VolumeOptions?.DriverConfig ?? {};
  const driver = Name || LOCAL;
  const hasOptions = Object.keys(Options).length > 0;
  // A mount without a driver or options normally accepts any existing volume. But if the volume
  // belongs to the same stack as the mount, the volume must match the compose file.
  const own = stackOf(VolumeOptions) !== undefined && stackOf(VolumeOptions) === stackOf(volume);
  if (!Name && !hasOptions && !own) return undefined;
  if (driver !== volume.Driver) return `driver ${volume.Driver}, not ${driver}`;
  if (!hasOptions && !own) return undefined;
  const has = volume.Options ?? {};
  // Drivers other than `local` may not report a volume's options. Then there is nothing to compare.
  if (driver !== LOCAL && Object.keys(has).length === 0) return undefined;
  const differences = [...new Set([...Object.keys(has), ...Object.keys(Options)])].sort()
    .filter((key) => normal(has[key]) !== normal(Options[key]))
    .map((key) => optionDifference(key, has[key], Options[key]));
  return differences.length === 0 ? undefined : differences.join("; ");
}

/** Every viewer reads a task's error, and the options of a network share have its password. */
function optionDifference(option: string, found = "", wanted = ""): string {
  if (optionHoldsValue(option)) return `another value of ${option}`;
  return `${option}=${found}, not ${option}=${wanted}`;
}

/** Sorts a comma-separated list of mount options, because their order has no meaning. */
function normal(value: string | undefined): string {
  return (value ?? "").split(",").map((part) => part.trim()).sort().join(",");
}

function stackOf(
  of: { readonly Labels?: Readonly<Record<string, string>> | null } | undefined,
): string | undefined {
  return of?.Labels?.[STACK_LABEL];
}
