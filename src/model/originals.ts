/**
 * A spec refers to copies of its project's files. On the project's node, a plain container mounts
 * the originals instead. `src/features/stacks/DESIGN.md` says who decides that.
 */
import type { ContainerSpec } from "./container_spec.ts";
import type { Original, Originals } from "./originals_schema.ts";
import { partOf } from "./packed_files.ts";
import { cleanPath } from "./task_data.ts";

/** For a restored service, which runs on copies until its next deployment from the project's folder. */
export const NO_ORIGINALS: Originals = { NodeID: "", Files: [], NeedsReadable: true };

export const withoutFiles = (originals: Originals): Originals => ({ ...originals, Files: [] });

/** The path of a secret or config in its container. */
export const fileTarget = (kind: "secret" | "config", name: string): string =>
  cleanPath(name.startsWith("/") || kind === "config" ? name : `/run/secrets/${name}`);

/** The id of the secret or config at each path. A packed folder counts by its first part. */
export function copyIds({ Secrets = [], Configs = [] }: ContainerSpec = {}): Map<string, string> {
  const ids = new Map<string, string>();
  for (const { File: { Name = "" } = {}, SecretID = "" } of Secrets) {
    const { target = fileTarget("secret", Name), part = 0 } = partOf(Name) ?? {};
    if (part === 0) ids.set(target, SecretID);
  }
  for (const { File, ConfigID = "" } of Configs) {
    if (File?.Name) ids.set(fileTarget("config", File.Name), ConfigID);
  }
  return ids;
}

/** Those of a service's originals whose copies `container` has. */
export function originalsFor(
  originals: Originals | undefined,
  container: ContainerSpec | undefined,
): { Originals?: Originals } {
  if (!originals) return {};
  const ids = copyIds(container);
  const Files = originals.Files.filter(({ Target, CopyID }) => ids.get(Target) === CopyID);
  return Files.length > 0 ? { Originals: { ...originals, Files } } : {};
}

/** The originals that a task mounts on `nodeId`. */
export const originalsOn = (
  nodeId: string | undefined,
  task: { readonly Originals?: Originals },
): readonly Original[] =>
  task.Originals && task.Originals.NodeID === nodeId ? task.Originals.Files : [];

export const includesAll = (all: readonly Original[], some: readonly Original[]): boolean =>
  some.every(({ Source, Target }) =>
    all.some((one) => one.Source === Source && one.Target === Target)
  );
