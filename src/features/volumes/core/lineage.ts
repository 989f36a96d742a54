/** Whether data descends from the data of its last backup, and what follows if it does not. */
import { placeOn, slotsAtHome } from "../../../core/data/home.ts";
import { generationOf } from "../../../model/data_records.ts";
import { nodeLevel } from "../../../model/levels.ts";
import type { View } from "../../../model/view.ts";
import { LOSS_LEVEL } from "../model/losses.ts";
import type { Lineage } from "../model/losses.ts";

/** Whether no node would remove the last backup before a loss. */
export const keepsLastGood = (view: View): boolean =>
  [...view.all("node")].every((node) =>
    !node.Description || nodeLevel(node, "volumes") >= LOSS_LEVEL
  );

export function lineagesOf(
  view: View,
  names: readonly string[],
  nodeId: string,
): Record<string, Lineage> {
  return Object.fromEntries(
    names.flatMap((name) => view.get("volume", name) ?? []).map((volume) => {
      const { Users = [], AnewAt, Saved } = placeOn(volume, nodeId) ?? {};
      const slots = slotsAtHome(volume, nodeId);
      const generation = generationOf(Users.filter(({ Slot }) => slots.includes(Slot)));
      const isAnew = AnewAt !== undefined || (!Saved && volume.BackupOf !== nodeId);
      return [volume.ID, { generation, ...(isAnew && { isAnew }) }];
    }),
  );
}
