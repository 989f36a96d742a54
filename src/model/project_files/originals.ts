/**
 * Decides whether a container mounts an original or its copy. It gets the original if its service
 * has one replica, it runs on the project's node, and its spec has exactly the copy that the
 * original stands for.
 */
import type { ContainerSpec } from "../containers/container_spec.ts";
import { mountsInPlace } from "../containers/plain.ts";
import { cleanPath } from "../data/task_data.ts";
import type { Service } from "../services/service.ts";
import type { Task } from "../tasks/task.ts";
import type { Original, Originals } from "./originals_schema.ts";
import { partOf } from "./packed_files.ts";

/**
 * Stands in for the id of a copy. Such an entry is never mounted, and only records the file's path.
 */
export const NO_COPY = "none";

/**
 * An empty list of originals, for a restored service. It runs on copies until its next deployment
 * from the project's folder.
 */
export const NO_ORIGINALS: Originals = { NodeID: "", Files: [], NeedsReadable: true };

/** The originals that the service's next task inherits. Undefined if that task gets only copies. */
export function originalsOfNextTask(service: Service): Originals | undefined {
  if (!service.Originals || !mountsInPlace(service.Spec)) return undefined;
  const Files = matchingOriginals(service.Originals, service.Spec.TaskTemplate?.ContainerSpec);
  return Files.length > 0 ? { ...service.Originals, Files } : undefined;
}

/** The originals that stand for a copy in `container`. */
export function matchingOriginals(
  originals: Originals | undefined,
  container: ContainerSpec | undefined,
): Original[] {
  if (!originals) return [];
  const ids = copyIds(container);
  return originals.Files.filter((file) => ids.get(file.Target) === file.CopyID);
}

/** The originals that a task mounts if it runs on the node `nodeId`. */
export function originalsOn(
  nodeId: string | undefined,
  task: { readonly Originals?: Originals },
): readonly Original[] {
  if (!task.Originals || task.Originals.NodeID !== nodeId) return [];
  return task.Originals.Files;
}

/**
 * Whether `task` may reuse the container of `old`, which cannot change its mounts. A container with
 * copies always suits, because each start renews them.
 */
export function mayKeepOriginals(service: Service, old: Task, task: Task): boolean {
  const isOnProjectNode = service.Originals?.NodeID === old.NodeID;
  const allowed = isOnProjectNode
    ? matchingOriginals(service.Originals, task.Spec.ContainerSpec)
    : [];
  return includesAll(allowed, originalsOn(old.NodeID, old));
}

/** Whether `files` has each of the `wanted` mounts, whichever copies they stand for. */
export function includesAll(files: readonly Original[], wanted: readonly Original[]): boolean {
  return wanted.every(({ Source, Target }) =>
    files.some((file) => file.Source === Source && file.Target === Target)
  );
}

export const isMountable = (file: Original): boolean => file.CopyID !== NO_COPY;

/** Makes a service run on copies. The paths stay, so that the copies can be compared with them. */
export function onlyPaths(originals: Originals): Originals {
  const Files = originals.Files.map((file) => ({ ...file, CopyID: NO_COPY }));
  return { ...originals, Files };
}

/** Makes a container use its copies of these secrets, because their files have other data. */
export function withoutSecretFiles(
  originals: Originals,
  container: ContainerSpec | undefined,
  secretNames: readonly string[],
): Originals {
  const { Secrets = [] } = container ?? {};
  const targets = Secrets.filter(({ SecretName = "" }) => secretNames.includes(SecretName))
    .map(({ File }) => fileTarget("secret", File?.Name ?? ""));
  const Files = originals.Files
    .map((file) => targets.includes(file.Target) ? { ...file, CopyID: NO_COPY } : file);
  return { ...originals, Files };
}

/**
 * Maps each path in a container to the id of the secret or config there. If a large file or folder
 * is spread over several secrets, the first one's id stands for it.
 */
export function copyIds({ Secrets = [], Configs = [] }: ContainerSpec = {}): Map<string, string> {
  const ids = new Map<string, string>();
  for (const secret of Secrets) {
    const name = secret.File?.Name ?? "";
    const id = secret.SecretID ?? "";
    const packed = partOf(name);
    if (!packed) ids.set(fileTarget("secret", name), id);
    else if (packed.part === 0) ids.set(packed.target, id);
  }
  for (const config of Configs) {
    const name = config.File?.Name;
    if (name) ids.set(fileTarget("config", name), config.ConfigID ?? "");
  }
  return ids;
}

/** The path of a secret or config in its container. */
export function fileTarget(kind: "secret" | "config", name: string): string {
  const isInSecretsFolder = kind === "secret" && !name.startsWith("/");
  return cleanPath(isInSecretsFolder ? `/run/secrets/${name}` : name);
}
