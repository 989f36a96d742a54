/** The request of `fleet down`, and its answer. */
import { bool, type Infer, list, obj, opt, str } from "@/src/model/json.ts";
import type { Deployment } from "../records/model/stack.ts";
import { stopFields } from "../operations/operation.model.ts";
import type { KeptData } from "../data/kept_data.model.ts";

export const DownRequest = obj({
  /** The keys of services in the compose file. None means all, with the stack's networks. */
  Services: opt(list(str)),
  /** Whether their volumes are removed too. The answer then waits until the tasks have stopped. */
  Volumes: opt(bool),
  /** Volumes that stay, besides those that the stack's newest file declares as external. */
  External: opt(list(str)),
  /**
   * The names of the only volumes that may be removed. If absent, there is no such limit. A stack
   * that was removed has no file that tells its own volumes from external ones, so it needs this list.
   */
  Only: opt(list(str)),
  ...stopFields,
});
export type DownRequest = Infer<typeof DownRequest>;

/** What `fleet down --volumes` has done with a volume on a node. */
export interface Removal {
  readonly Name: string;
  readonly Node: string;
  /** Why the volume was not removed. Absent if it was removed. */
  readonly Stays?: string;
  /** Set if the volume stays because of a failure, so that another try can remove it. */
  readonly HasFailed?: boolean;
}

export interface DownAnswer {
  /** Absent if the stack had no services and networks. */
  readonly Deployment?: Deployment;
  /** The data that stays on the nodes. */
  readonly Kept: readonly KeptData[];
  readonly Removals: readonly Removal[];
}
