import { bool, type Infer, num, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import { callTable, maybe, noAnswer, noArgs, UNLIMITED } from "@/src/model/calls/node_call.ts";

const long = { timeoutMs: UNLIMITED };

/** Whether an image's registry serves it. `unknown` means that the registry cannot be asked. */
const ImageOrigin = oneOf(["served", "gone", "unknown"]);
export type ImageOrigin = Infer<typeof ImageOrigin>;

export const IMAGE_CALLS = callTable({
  "credential-helper": {
    timeoutMs: 5_000,
    jsonBytes: 1_000,
    args: obj({ name: str }),
    answer: obj({ Installed: bool }),
  },
  "image-file": { ...long, args: obj({ digest: str, offset: maybe(uint, 0) }), answer: "bytes" },
  "image-upload": { ...long, args: obj({ upload: str }), answer: "bytes" },
  "image-follow": { ...long, args: obj({ upload: str }), answer: noAnswer },
  /** Commas separate the digests. */
  "image-keep": { ...long, args: obj({ files: str }), answer: noAnswer },
  /**
   * Stores an image of the node's engine in the cluster. Answers with false if the engine lacks its
   * digest, or with `onlyHeld` if no deployment has given it its `heldName`.
   */
  "image-store": {
    timeoutMs: UNLIMITED,
    args: obj({ image: str, onlyHeld: maybe(bool, false) }),
    answer: bool,
  },
  /** Asks an image's registry. `auth` is the login that came with the service. */
  "image-origin": {
    timeoutMs: 60_000,
    args: obj({ image: str, auth: opt(str) }),
    answer: ImageOrigin,
  },
  /**
   * Stores the engine's image of this name in the cluster. Answers with the copy's digest, or with
   * an empty text if the engine lacks the image.
   */
  "image-rescue": { timeoutMs: UNLIMITED, args: obj({ image: str }), answer: str },
  /** Answers with the freed bytes. */
  "image-sweep": { ...long, args: noArgs, answer: maybe(num, 0) },
});
