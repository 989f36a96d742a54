/**
 * Warns if the compose file gives an existing volume new labels. They have no effect, because a
 * deployment never makes a volume anew, and the engine cannot change a volume's labels.
 */
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { labelMark, type NodeData, personsLabels } from "@/src/model/data/volume.ts";

/**
 * One warning for each existing volume that lacks labels of the file.
 * @param found the volumes that the nodes have reported
 */
export function changedVolumes(
  specs: readonly ServiceSpec[],
  found: readonly NodeData[],
): string[] {
  const foundByName = Map.groupBy(found, ({ name }) => name);
  return specs.flatMap(mountsOf).flatMap(({ Source = "", VolumeOptions }) => {
    const volumes = foundByName.get(Source) ?? [];
    const lacking = personsLabels(VolumeOptions?.Labels)
      // Nodes report only a hash of each label, its "mark".
      .filter((label) => volumes.some(({ labels }) => labels && !labels.includes(labelMark(label))))
      .map(([name]) => name);
    if (lacking.length === 0) return [];
    const names = lacking.join(", ");
    return `volume ${Source} keeps its data and its labels, which differ from the file in ${names}: only a new volume gets the file's labels`;
  });
}
