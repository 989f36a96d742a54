/** Makes the sources of a restored project's bind mounts, such as `./nginx.conf`, from a backup. */
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { packedMounts } from "@/src/model/project_files/packed_files.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import type { ProjectItem } from "../../records/model/project_folder.ts";
import type { Project } from "../../records/core/stored_project.ts";
import { packed } from "./packed_item.ts";

/** A mount in the compose file. */
interface Mount {
  readonly source: string | undefined;
  readonly isReadOnly: boolean;
  /**
   * Set if the service mounts the cluster's copy of the source. A copy is split into pieces, and
   * these are the ids of the secrets that have them.
   */
  readonly copyIds: readonly string[] | undefined;
}

/**
 * The sources of bind mounts, whose copies the cluster keeps in secrets. Outer folders come first.
 */
export function mountItems(project: Project): ProjectItem[] {
  const mounts = mountsOf(project);
  const secrets = project.state.Files.filter(({ Kind }) => Kind === "secret");
  return (project.Folder.Paths ?? [])
    .flatMap((source) => {
      const mountsOfSource = mounts.filter((mount) => mount.source === source.Source);
      return mountItem(source, mountsOfSource, secrets) ?? [];
    })
    .sort((a, b) => a.path.length - b.path.length);
}

function mountsOf({ stack, state, file }: Project): Mount[] {
  return Object.entries(file.services).flatMap(([key, { volumes = [] }]) => {
    const spec = state.Services.find(({ Name }) => Name === stackService(stack, key));
    const copies = packedMounts(spec?.TaskTemplate?.ContainerSpec);
    return volumes.map((volume) => ({
      source: volume.source,
      isReadOnly: Boolean(volume.read_only),
      copyIds: copies.get(cleanPath(volume.target ?? "")),
    }));
  });
}

/** The item for one source of bind mounts. Undefined if the backup lacks its content. */
function mountItem(
  source: NonNullable<Project["Folder"]["Paths"]>[number],
  mounts: readonly Mount[],
  secrets: Project["state"]["Files"],
): ProjectItem | undefined {
  const path = cleanPath(source.Source);
  // `Parts` has the names of the secrets in which the version keeps its copy of the source.
  if (source.Parts.length === 0) {
    // Without a copy, only an empty folder that no service writes to can be made again.
    // `Relative` is set for a path that belongs to the project, such as `./conf`.
    const staysEmpty = source.Relative && source.State === "empty" &&
      mounts.every((mount) => mount.isReadOnly);
    return staysEmpty ? { path, role: "named", packed: packed("", 0o755, "folder") } : undefined;
  }
  // A restart may have given the services newer copies than the version's.
  const idsInUse = mounts.find((mount) => mount.copyIds)?.copyIds;
  const secretsOfCopy = idsInUse
    ? idsInUse.map((id) => secrets.find(({ ID }) => ID === id))
    : source.Parts.map((name) => secrets.find(({ Name }) => Name === name));
  const pieces = secretsOfCopy.map((secret) => secret?.Spec?.Data);
  if (pieces.includes(undefined)) return undefined;
  return { path, role: "mount", packed: pieces.join("") };
}
