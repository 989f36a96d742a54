import { list, obj, str } from "../../../model/json.ts";
import type { Infer } from "../../../model/json.ts";
import { metaFields } from "../../../model/meta.ts";

/** Exists while the nodes' work for the job with this id does not advance. */
export const Stall = obj({ ...metaFields, NodeIDs: list(str), Since: str });
export type Stall = Infer<typeof Stall>;

declare module "../../../model/objects.ts" {
  interface Objects {
    stall: Stall;
  }
}
