/**
 * The strangers that mount a volume or folder. Nodes report them, so that fleet can see who else
 * writes to the data.
 */
import { bool, type Infer, list, obj, opt, str } from "../json.ts";

/** A stranger that mounts some data, as the node call `data-users` lists it. */
export const Stranger = obj({
  /** The volume or folder that the caller has asked about. */
  data: str,
  container: str,
  /** Its project of Docker Compose. */
  project: opt(str),
  image: str,
  target: str,
  /**
   * This and the next three fields help to judge whether the container endangers the data. `Writer`
   * in `writer.ts` explains them.
   */
  command: opt(str),
  otherData: opt(list(str)),
  service: opt(str),
  projectFolder: opt(str),
  /** It runs, and may write to the data. */
  writes: bool,
  /** It is a service of Docker Compose or has a restart policy, so it is meant to stay. */
  isLasting: bool,
  /** It mounts a folder inside or around the data. */
  isPart: opt(bool),
});
export type Stranger = Infer<typeof Stranger>;

/** The strangers on each node. */
export type StrangersByNode = ReadonlyMap<string, readonly Stranger[]>;
