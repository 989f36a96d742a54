/**
 * Finds the strangers that mount some data, such as Docker Compose's containers. They can damage a
 * task's data if both write to it.
 */
import { type EngineApi, engineFind } from "@/src/adapters/docker/engine.ts";
import type { ListedContainer, ListedMount } from "@/src/adapters/docker/inspection.ts";
import { plainContainers } from "@/src/adapters/docker/plain_containers.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { composeServiceOf, PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { isLasting } from "@/src/model/data/writer.ts";
import { isDataName, isFolder, overlaps } from "@/src/model/data/task_data.ts";
import type { Stranger } from "@/src/model/data/stranger.ts";
import { isAnonymous } from "@/src/model/data/volume.ts";
import { EngineVolumes, type LocalVolume } from "./engine_volumes.ts";
import { readMounts, resolvePath } from "../../disks/adapters/mounts.ts";

const FOLDER_LABEL = "com.docker.compose.project.working_dir";

/** The fields of a container or an image that say which program runs. */
interface Program {
  readonly Entrypoint?: readonly string[] | null;
  readonly Cmd?: readonly string[] | null;
}

/** The fields that fleet reads from the engine's inspection of a stranger. */
export interface Inspected {
  readonly Id: string;
  readonly Created: string;
  /** The image's id. */
  readonly Image: string;
  readonly Config: Program & {
    readonly Image: string;
    readonly Env?: readonly string[] | null;
    readonly Labels?: Readonly<Record<string, string>> | null;
  };
  readonly State: {
    readonly Running: boolean;
    readonly StartedAt: string;
    readonly FinishedAt: string;
  };
  readonly HostConfig: {
    readonly RestartPolicy?: { readonly Name?: string };
    readonly Mounts?: readonly Mount[] | null;
  };
}

interface ContainerMount {
  readonly container: ListedContainer;
  readonly mount: ListedMount;
}

/** A stranger's use of one volume or folder, through one of its mounts. */
interface Use {
  readonly user: Stranger;
  readonly inspected: Inspected;
  /** Whether the mount is writable. `user.writes` also requires that the container runs. */
  readonly mayWrite: boolean;
}

/** The running strangers that mount these volumes and folders. `all` adds stopped ones. */
export async function findStrangers(
  engine: EngineApi,
  { names, all }: { readonly names: readonly string[]; readonly all: boolean },
  signal: AbortSignal,
): Promise<Stranger[]> {
  const containers = await plainContainers(engine, { all }, signal);
  return (await strangerUses(engine, containers, names, signal)).map(({ user }) => user);
}

/** Like {@link findStrangers}, among the given containers. */
export async function strangerUses(
  engine: EngineApi,
  containers: readonly ListedContainer[],
  names: readonly string[],
  signal: AbortSignal,
): Promise<Use[]> {
  const engineVolumes = new EngineVolumes(engine);
  const plainMounts = await mountsOutsideTasks(engineVolumes, containers, signal);
  if (plainMounts.length === 0) return [];
  const volumes = await engineVolumes.list(signal);
  // A volume's folder can be mounted by its path, and a folder through a link or a volume. So the
  // real paths are compared, and not the names.
  const realPathOf = realPathResolver(volumes);
  const wanted = await Promise.all(
    names.map(async (name) => ({ name, path: await realPathOf(name) })),
  );
  const uses: Use[] = [];
  for (const plainMount of plainMounts) {
    const mountPath = await realPathOf(sourceOf(plainMount.mount));
    const reached = wanted.filter(({ path }) => reaches(mountPath, path));
    if (reached.length === 0) continue;
    const described = await describeMount(engine, plainMount, volumes, signal);
    if (!described) continue;
    for (const { name, path } of reached) {
      // `isPart` says that the mount is a folder inside or around the data, not the data itself.
      const user = { data: name, ...described.user, ...(path !== mountPath && { isPart: true }) };
      uses.push({ user, inspected: described.inspected, mayWrite: plainMount.mount.RW === true });
    }
  }
  return uses;
}

/** All mounts of those containers that belong to no task. */
async function mountsOutsideTasks(
  engineVolumes: EngineVolumes,
  containers: readonly ListedContainer[],
  signal: AbortSignal,
): Promise<ContainerMount[]> {
  const taskIds = await Promise.all(
    containers.map((container) => engineVolumes.taskOf(container, signal)),
  );
  return containers.filter((_, i) => taskIds[i] === undefined)
    .flatMap((container) => (container.Mounts ?? []).map((mount) => ({ container, mount })));
}

/**
 * Returns a function that gives the path of a volume or folder, without links. A volume that has no
 * folder on this machine keeps its name.
 */
function realPathResolver(volumes: readonly LocalVolume[]): (name: string) => Promise<string> {
  const folders = new Map(volumes.map(({ name, folder }) => [name, folder]));
  const mounts = readMounts();
  return async (name) => {
    const path = folders.get(name) ?? name;
    if (!isFolder(path)) return path;
    return await resolvePath(path, mounts).then((resolved) => resolved.path, () => path);
  };
}

/** The name of the mounted volume, or the mounted path. */
const sourceOf = ({ Name, Source }: ListedMount): string => Name || Source || "";

/** Whether a mount is the data, or a folder inside or around it, except system paths like `/`. */
const reaches = (mountPath: string, dataPath: string): boolean =>
  dataPath === mountPath || (isDataName(mountPath) && overlaps(dataPath, mountPath));

/** Inspects a mount's container and its image. Returns undefined if the container has gone. */
async function describeMount(
  engine: EngineApi,
  { container, mount }: ContainerMount,
  volumes: readonly LocalVolume[],
  signal: AbortSignal,
): Promise<{ user: Omit<Stranger, "data">; inspected: Inspected } | undefined> {
  const { Id, Names, Labels } = container;
  const inspected = await engineFind<Inspected>(engine, `/containers/${Id}/json`, signal);
  if (!inspected) return undefined;
  const imagePath = `/images/${inspected.Image}/json`;
  const image = await engineFind<{ Config?: Program }>(engine, imagePath, signal);
  const service = composeServiceOf(Labels)?.replaceAll(".", "-");
  const project = service && Labels![PROJECT_LABEL];
  const projectFolder = service && Labels![FOLDER_LABEL];
  const user = {
    container: (Names?.[0] ?? Id).replace(/^\//, ""),
    ...(project && { project }),
    image: inspected.Config.Image,
    target: mount.Destination ?? "",
    ...(image && { command: ownCommand(inspected.Config, image.Config ?? {}) }),
    otherData: otherWritableData({ container, mount }, volumes),
    ...(service && { service }),
    ...(projectFolder && { projectFolder }),
    writes: inspected.State.Running && mount.RW === true,
    isLasting: isLasting(Labels, inspected.HostConfig.RestartPolicy?.Name),
  };
  return { user, inspected };
}

/** The named volumes and the folders that the container can write to through its other mounts. */
function otherWritableData(
  { container, mount }: ContainerMount,
  volumes: readonly LocalVolume[],
): string[] {
  // The cluster knows a volume with `o=bind` by its folder.
  const nameInCluster = (name: string) =>
    volumes.find((volume) => volume.isBound && volume.name === name)?.folder ?? name;
  return (container.Mounts ?? []).filter((other) => other.RW && other !== mount)
    .map((other) => nameInCluster(sourceOf(other)))
    .filter((name) => isDataName(name) && !isAnonymous(name));
}

/** What a person has set in place of the image's entry point and command; empty if nothing. */
function ownCommand(container: Program, image: Program): string {
  const text = (words: Program["Cmd"]) => words?.join(" ") ?? "";
  const entry = text(container.Entrypoint);
  const command = text(container.Cmd);
  if (entry !== text(image.Entrypoint)) return `${entry} ${command}`.trim();
  return command === text(image.Cmd) ? "" : command;
}
