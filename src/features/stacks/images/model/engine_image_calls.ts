/** The calls that ask a node whether it can get an image, and that make it pull one. */
import { bool, type Infer, list, obj, oneOf, str } from "@/src/model/json.ts";
import { callTable, maybe, UNLIMITED } from "@/src/model/calls/node_call.ts";

/**
 * Where a node can get an image: `here` in its engine, from its `registry`, or `nowhere`. `refused`
 * means that the registry answers, but wants a login.
 */
const ImagePlace = oneOf(["here", "registry", "refused", "nowhere"]);
export type ImagePlace = Infer<typeof ImagePlace>;

export const ENGINE_IMAGE_CALLS = callTable({
  /** Pulls the image, and answers with the paths of its volumes. The caller limits the time. */
  "update-image": {
    timeoutMs: UNLIMITED,
    args: obj({ image: str, auth: maybe(str, "") }),
    answer: list(str),
  },
  "find-image": {
    timeoutMs: 10_000,
    args: obj({ image: str, asksRegistry: bool }),
    answer: ImagePlace,
  },
});
