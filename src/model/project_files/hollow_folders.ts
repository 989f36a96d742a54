/**
 * A *hollow* folder is a writable folder inside a read-only mount, such as `./src/uploads` in
 * `./src:ro`. It is data, so the mount's copy has it empty, and each container mounts it there.
 */
import type { ContainerSpec } from "../containers/container_spec.ts";
import { cleanPath, isInside } from "../data/task_data.ts";
import type { Original } from "./originals_schema.ts";

/** Those of the `paths` that are inside `folder`, relative to it. */
export const pathsBelow = (folder: string, paths: readonly string[]): string[] =>
  paths.filter((path) => isInside(path, folder)).map((path) => path.slice(folder.length + 1));

/** The hollow folders of a container's copy or original, relative to it. */
export function hollowFolders(
  container: ContainerSpec | undefined,
  { Source, Target }: Pick<Original, "Source" | "Target">,
): string[] {
  return (container?.Mounts ?? []).flatMap((mount) =>
    pathsBelow(Source, [mount.Source ?? ""])
      .filter((path) => cleanPath(mount.Target ?? "") === `${Target}/${path}`)
  );
}
