/**
 * Finds the second names of folders. A Docker volume with the option `o=bind` only stands for a
 * folder of the host, and the cluster records its data under the folder's path.
 */
import { commonMounts, isFolder } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";

/**
 * Maps the name of each volume that services mount with `o=bind` to its folder. Leaves out a name
 * if another mount uses it for an ordinary volume, or for another folder.
 */
export function boundVolumes(view: View): Map<string, string> {
  const meanings = [...view.all("service")]
    .flatMap(({ Spec }) => Spec.TaskTemplate?.ContainerSpec?.Mounts ?? [])
    .filter(({ Type }) => Type === "volume")
    .flatMap((mount) =>
      commonMounts({ ContainerSpec: { Mounts: [mount] } })
        .map(({ name }) => ({ volume: mount.Source ?? "", name }))
    );
  const folders = new Map<string, string>();
  for (const [volume, uses] of Map.groupBy(meanings, ({ volume }) => volume)) {
    const folder = uses[0]!.name;
    if (isFolder(folder) && uses.every(({ name }) => name === folder)) folders.set(volume, folder);
  }
  return folders;
}

/** Whether tasks have used data under this name. */
export const isTasksName = (view: View, name: string): boolean =>
  view.get("volume", name)?.Places.some(({ Users }) => Users?.length) ?? false;
