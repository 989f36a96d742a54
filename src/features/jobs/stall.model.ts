/** The former table of stalls. The migration empties it, because a new leader measures anew. */
import { type Infer, obj } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import { Silence } from "@/src/model/stored_job.ts";

export const UnconvertedStall = obj({ ...metaFields, ...Silence.entries });

declare module "@/src/model/objects.ts" {
  interface Objects {
    stall: Infer<typeof UnconvertedStall>;
  }
}
