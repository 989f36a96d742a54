/** A node's answer about the content of a project's file or folder, in the format of its copy. */
import { bool, type Infer, obj, oneOf, str, variant } from "@/src/model/json.ts";

export const FileContent = variant("State", [
  /** The content has one of the digests that the leader has sent. */
  obj({ State: oneOf(["known"]), Digest: str }),
  /** One piece of other content, in base64. `Digest` is that of all pieces together. */
  obj({ State: oneOf(["new"]), Digest: str, Piece: str, IsLast: bool }),
  /** The path is missing or an empty folder, as when its disk is not mounted. */
  obj({ State: oneOf(["absent"]) }),
  obj({ State: oneOf(["unfit"]), Obstacle: str }),
]);
export type FileContent = Infer<typeof FileContent>;
