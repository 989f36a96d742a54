/** The stored list of a service's originals. `originals.ts` has the rule that reads it. */
import { bool, type Infer, list, obj, opt, str } from "../json.ts";

const Original = obj({
  /** The path on the project's node. */
  Source: str,
  /** The path in the container. */
  Target: str,
  /**
   * The id of the secret or config with the copy. The original is mounted only while the spec has
   * exactly this copy at `Target`.
   */
  CopyID: opt(str),
  /** The mount's SELinux option, `z` or `Z`. */
  Relabel: opt(str),
  /**
   * Set if an update was undone, and the project's file still has the newer content of that update,
   * unlike this copy. The service first tries the edited file. If it fails with that, it gets the
   * copy.
   */
  IsEdited: opt(bool),
});
export type Original = Infer<typeof Original>;

export const Originals = obj({
  /** The node that has the project's folder. */
  NodeID: str,
  Files: list(Original),
  /**
   * Set if the service's first containers had copies. It may then rely on two properties of copies:
   * all users can read them, and no folder has a `.git`. If an original lacks one of these, the
   * node mounts the copy.
   */
  NeedsReadable: opt(bool),
});
export type Originals = Infer<typeof Originals>;
