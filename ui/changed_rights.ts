import type { ShownUser, UserChange } from "@/src/features/accounts/model/user.ts";

/**
 * Returns the account fields that were edited in the form. The other fields are left out, because
 * another administrator may have changed them while the form was open.
 */
export function changedRights(
  user: Pick<ShownUser, keyof UserChange>,
  { Role, Stacks, SignOn, Disabled }: Required<Omit<UserChange, "HideOthers">>,
): UserChange {
  return {
    // When the role changes, always send the stack list too. A maintainer without a stack list
    // would be allowed to change every stack.
    ...(Role === user.Role ? {} : { Role, Stacks }),
    ...(Stacks.join() === (user.Stacks ?? []).join() ? {} : { Stacks }),
    // `--hide-others` needs stacks, and the form has no field for it.
    ...(user.HideOthers && Stacks.length === 0 ? { HideOthers: false } : {}),
    ...(SignOn === (user.SignOn ?? "") ? {} : { SignOn }),
    ...(Disabled === user.Disabled ? {} : { Disabled }),
  };
}
