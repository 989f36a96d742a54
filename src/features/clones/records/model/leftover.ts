/** The table `leftover`: the clones that are removed, and whose data nodes must still delete. */
import { type Infer, list, map, obj, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";

/** Its id is the clone's name. */
export const Leftover = obj({
  ...metaFields,
  Of: str,
  /** The clone's volumes and folders. */
  Names: list(str),
  /** The nodes that have not deleted them yet. */
  NodeIDs: list(str),
  /** By the node's id, why its last attempt has failed. */
  Failures: opt(map(str)),
  /** Why the clone could not be made. */
  Problem: opt(str),
  /** Set once nothing is left. The row then stays for a while, so that a client reads `Problem`. */
  GoneAt: opt(str),
});
export type Leftover = Infer<typeof Leftover>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    leftover: Leftover;
  }
}

export function isBeingRemoved(view: View, name: string): boolean {
  const leftover = view.get("leftover", name);
  return leftover !== undefined && leftover.GoneAt === undefined;
}
