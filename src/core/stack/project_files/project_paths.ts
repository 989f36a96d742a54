/**
 * The paths that a compose file mounts from the machine that has the project, for the reader of
 * compose files and the command line.
 */
import type { Mount } from "../../../model/containers/container_spec.ts";
import type { Node } from "../../../model/nodes/node.ts";
import { matches, parseConstraints } from "../../../model/services/constraint.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import type { ServiceEntry, StackFile, VolumeUse } from "../stack_file.ts";

/** A file or folder on the machine that has the project. */
export interface FoundPath {
  /** An `empty` folder may have placeholders such as `.gitkeep`. */
  readonly state: "missing" | "empty" | "filled";
  /** The files, packed for transport to the cluster, in base64. */
  readonly packed?: string;
  /** Why there is no packed content, such as `has more than 4 MiB`. */
  readonly obstacle?: string;
  /** Whether a database keeps its files there. */
  readonly hasDatabase?: boolean;
  /** The last change of any of its files, if all were examined. */
  readonly changedAtMs?: number;
}

/** The source of a bind mount, with what was found there. */
export interface ProjectPath extends FoundPath {
  /** The absolute path. */
  readonly source: string;
  /** `./data` or `../data`; absent for a path that does not belong to the project. */
  readonly relative?: string;
  /** Set if the file names a read-only path of the project by its absolute path. */
  readonly isAbsolute?: boolean;
  /** Whether the short syntax names the path, which creates a missing folder. */
  readonly isShort: boolean;
}

/** One bind mount of one service. */
export interface Bind {
  /** The service's key in the compose file. */
  readonly service: string;
  readonly entry: ServiceEntry;
  /** The item of the service's `volumes`. */
  readonly use: VolumeUse;
  readonly path: ProjectPath;
}

/** Whether the path is a device or a socket, which is mounted as it is written. */
export const isSpecialPath = (source: string): boolean => /^\/dev\/|\.sock(et)?$/.test(source);

/** The bind mounts of the file whose sources are among `paths`. */
export function bindsOf(file: StackFile, paths: readonly ProjectPath[]): Bind[] {
  return Object.entries(file.services).flatMap(([service, entry]) =>
    (entry.volumes ?? []).flatMap((use) => {
      if (use.type !== "bind") return [];
      const path = paths.find(({ source }) => source === use.source);
      return path ? [{ service, entry, use, path }] : [];
    })
  );
}

/**
 * The missing folders of the project to which a service will write, and that none mounts yet.
 * @param cluster `here` is the node that has the project, if any node has. `running` are the
 *   services of all stacks.
 */
export function newFolders(
  file: StackFile,
  paths: readonly ProjectPath[],
  cluster: { readonly here: Node | undefined; readonly running: readonly ServiceSpec[] },
): string[] {
  const { here, running } = cluster;
  if (!here) return [];
  const mounted = running.flatMap(bindMountsOf).map((mount) => mount.Source);
  return bindsOf(file, paths)
    .filter((bind) => canRun(bind, here) && isNewWritableFolder(bind))
    .map((bind) => bind.path.source)
    .filter((source) => !mounted.includes(source));
}

function isNewWritableFolder(bind: Bind): boolean {
  if (!bind.path.relative || bind.path.state !== "missing") return false;
  return mayCreate(bind) && !bind.use.read_only;
}

/** Whether the compose file lets a missing folder be created. */
export const mayCreate = ({ use, path }: Bind): boolean =>
  use.bind?.create_host_path ?? path.isShort;

/** Whether the constraints of the mount's service allow the node. */
export function canRun({ entry }: Bind, node: Node): boolean {
  const constraints = parseConstraints(entry.deploy?.placement?.constraints ?? []);
  return constraints.every((constraint) => matches(constraint, node));
}

export function bindMountsOf(spec: ServiceSpec | undefined): Mount[] {
  const mounts = spec?.TaskTemplate?.ContainerSpec?.Mounts ?? [];
  return mounts.filter(({ Type = "bind" }) => Type === "bind");
}
