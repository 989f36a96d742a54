/** The request to pull an image for a stack's next deployment, and its answer. */
import { bool, type Infer, obj, opt, str } from "@/src/model/json.ts";

export const PullRequest = obj({
  Image: str,
  Platform: opt(str),
  /** Whether an image that the node has is good enough. */
  IfMissing: opt(bool),
  /** The person's value of `X-Registry-Auth`. */
  Login: opt(str),
});
export type PullRequest = Infer<typeof PullRequest>;

export interface PullAnswer {
  /** Whether `IfMissing` has made the pull needless. */
  readonly WasPresent: boolean;
}
