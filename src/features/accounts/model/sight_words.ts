/** Tells the person who adds an account what that account can read. */
import { isLimited, type UserSpec } from "./user.ts";

export function sightSentence(
  user: Pick<UserSpec, "Name" | "Role" | "Stacks" | "HideOthers">,
): string {
  const { Name, Role, Stacks = [] } = user;
  if (Role === "administrator") return `${Name} can read and change everything.`;
  const what = Role === "deployer"
    ? "the logs, files and variables"
    : "the logs, but no variables,";
  return isLimited(user)
    ? `${Name} can read ${what} of ${Stacks.join(", ")}, and sees no other app.`
    : `${Name} can read ${what} of every app.`;
}
