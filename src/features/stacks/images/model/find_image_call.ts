/** The question to a node whether it has an image, or can get it. */
import { bool, type Infer, obj, oneOf, str } from "@/src/model/json.ts";
import { callTable } from "@/src/model/calls/node_call.ts";

/**
 * Where a node can get an image: `here` in its engine, from its `registry`, or `nowhere`. `refused`
 * means that the registry answers, but wants a login.
 */
const ImagePlace = oneOf(["here", "registry", "refused", "nowhere"]);
export type ImagePlace = Infer<typeof ImagePlace>;

export const FIND_IMAGE_CALLS = callTable({
  "find-image": {
    timeoutMs: 10_000,
    args: obj({ image: str, asksRegistry: bool }),
    answer: ImagePlace,
  },
});
