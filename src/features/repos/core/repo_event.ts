import { timeMs } from "@/src/model/meta.ts";
import { shortCommit } from "../repo_state.model.ts";
import type { Applied, ChangeEvent } from "@/src/model/view.ts";

/**
 * Returns the event for a change to a Git repository. The event reports either a deployed stack or
 * a failure.
 */
export function repoEvent({ object, previous }: Applied<"repo">): ChangeEvent | undefined {
  const name = object.Spec.Name;
  const ms = timeMs(object.UpdatedAt);
  if (object.Problem !== undefined && object.Problem !== previous?.Problem) {
    return { action: "failed", attributes: { name, error: object.Problem }, ms };
  }
  const stack = object.Stacks.find(({ Name, At, Problem }) => {
    const before = previous?.Stacks.find((one) => one.Name === Name);
    return At !== before?.At || (Problem !== undefined && Problem !== before?.Problem);
  });
  if (!stack) return undefined;
  const { Name, Commit = "", Problem } = stack;
  const attributes = { name, stack: Name, commit: shortCommit(Commit) };
  return Problem === undefined
    ? { action: "deployed", attributes, ms }
    : { action: "failed", attributes: { ...attributes, error: Problem }, ms };
}
