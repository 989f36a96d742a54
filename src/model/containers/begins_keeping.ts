import { hasOtherVersion } from "../upgrade/gate.ts";
import type { View } from "../view.ts";

/**
 * Whether the node's tasks get the mark `Kept`. A node of another version may be unable to start
 * an ended task, so there only the tasks that have the mark keep it.
 */
export function beginsKeeping(view: View, nodeId = ""): boolean {
  const node = view.get("node", nodeId);
  return node !== undefined && !hasOtherVersion(node);
}
