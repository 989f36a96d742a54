import { bool, type Infer, obj, str } from "../json.ts";

/** A machine on which the owner has begun the cluster, or has put an app. See `exposure.ts`. */
export const ChosenNode = obj({
  NodeID: str,
  /**
   * Whether it had a public IPv4 address of its own at that time, or for an app, was a backend of a
   * node with one. This outlasts the node.
   */
  IsPublic: bool,
});
export type ChosenNode = Infer<typeof ChosenNode>;
