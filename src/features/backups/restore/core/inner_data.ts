/**
 * A restore replaces everything inside its folders, including the data of other apps. This file
 * finds such data, so that the restore's plan can warn of it.
 */
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { StackPart } from "@/src/features/volumes/jobs/stack_data.model.ts";

/**
 * One warning for each data folder that lies inside a restored folder on the same node. The data
 * also counts while its service is down.
 * @param parts the restored volumes and folders, each with its node
 * @param stack the restored stack, whose own data needs no warning
 */
export function innerDataWarnings(
  view: View,
  parts: readonly Pick<StackPart, "Name" | "NodeID">[],
  stack?: string,
): string[] {
  const warnings: string[] = [];
  for (const { ID: path, Places } of view.all("volume")) {
    // A record's id is a volume's name or a folder's path, and only folders are checked.
    if (!path.startsWith("/")) continue;
    for (const { NodeID, Users = [] } of Places) {
      const otherUser = Users.find(({ Stack }) => stack === undefined || Stack !== stack);
      const restored = parts.filter((part) => part.NodeID === NodeID).map(({ Name }) => Name);
      if (!otherUser || restored.includes(path)) continue;
      const outer = restored.find((name) => liesIn(view, path, name, NodeID));
      if (!outer) continue;
      const title = `${dataTitle(path)} of ${serviceOfSlot(otherUser.Slot)}`;
      warnings.push(`${title} lies in ${outer}, and so is replaced too`);
    }
  }
  return warnings.sort();
}
