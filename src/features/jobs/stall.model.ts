import { type Infer, list, obj, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";

/** Exists while the nodes' work for the job with this id does not advance. */
export const Stall = obj({ ...metaFields, NodeIDs: list(str), Since: str });
export type Stall = Infer<typeof Stall>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    stall: Stall;
  }
}
