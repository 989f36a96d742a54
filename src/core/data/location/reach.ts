/** Whether a node, and the data on it, can be reached now. */
import type { View } from "../../../model/view.ts";
import { placeOn } from "./places.ts";

export const isReady = (view: View, nodeId: string): boolean =>
  view.get("node", nodeId)?.Status.State === "ready";

/** Whether the node does not answer, or has reported that its data `name` is gone. */
export function isLostOn(view: View, name: string, nodeId: string): boolean {
  return !isReady(view, nodeId) || placeOn(view.get("volume", name), nodeId)?.GoneAt !== undefined;
}
