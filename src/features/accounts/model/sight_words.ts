/** Tells the person who adds an account what that account can read. */
import type { UserSpec } from "./user.ts";

/** @param seesValues false if the policy keeps the values of variables from this account */
export function sightSentence(
  { Name, Role, Stacks = [], HideOthers }: Pick<
    UserSpec,
    "Name" | "Role" | "Stacks" | "HideOthers"
  >,
  seesValues: boolean,
): string {
  if (Role === "administrator") return `${Name} can read and change everything.`;
  const what = seesValues ? "the logs and the environment" : "the logs and the settings";
  return HideOthers
    ? `${Name} can read ${what} of ${Stacks.join(", ")}, and sees no other app.`
    : `${Name} can read ${what} of every app${seesValues ? ", with the passwords in them" : ""}.`;
}
