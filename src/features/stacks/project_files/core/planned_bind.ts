/** The decision about one bind mount of one service, as `plan_paths.ts` makes it. */
import type { Bind } from "@/src/core/stack/project_files/project_paths.ts";

export interface PlannedBind extends Bind {
  /** The path on the node. Without it, each task gets a read-only copy. */
  readonly source?: string;
  /** Whether the project's content is stored in the cluster, and sent to the node. */
  readonly travels: boolean;
  /** Whether the node creates a missing folder. */
  readonly creates?: boolean;
  /**
   * Whether the service keeps the label `stay`, which ties it to this folder's node, although the
   * node may no longer have to create the folder.
   */
  readonly stays?: boolean;
  /** The name of the node on which the folder begins. */
  readonly node?: string | undefined;
  /** Tells the person where the folder is, if that is not obvious. */
  readonly note?: string | undefined;
  /** Where the stack had this folder until now, if that is another place. */
  readonly earlier?: string | undefined;
}
