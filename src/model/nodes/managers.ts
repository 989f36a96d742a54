/** Which nodes count as managers, by their role or by the role that they are about to get. */
import type { View } from "../view.ts";
import type { Node } from "./node.ts";

/** Whether the node is a manager, or is being promoted. */
export const mayManage = ({ Role, Spec }: Node): boolean =>
  Role === "manager" || Spec.Role === "manager";

/** The key under which the store files these nodes, so that no check reads all workers. */
export const MANAGER_KEY = "may manage";

/** The managers that have described themselves. */
export const managersOf = (view: View): Node[] =>
  [...view.withKey("node", MANAGER_KEY)].filter((node) => node.Description);
