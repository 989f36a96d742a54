import type { StackVersion } from "./listed_stack.model.ts";

/** Who has made a version, and why, as the words after "by". */
export function authorText(
  { Author, Cause, IsWayBack }: Pick<StackVersion, "Author" | "Cause" | "IsWayBack">,
): string {
  if (Cause === "undo") return "fleet, to undo an update";
  if (Cause) return `${Author}, as a ${Cause}`;
  // Without a cause, the record does not say whether fleet or a person has chosen to go back.
  return IsWayBack ? "fleet, as the way back" : Author;
}
