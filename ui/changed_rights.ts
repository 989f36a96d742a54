import type { ShownUser, UserChange } from "../src/model/user.ts";

/**
 * The fields that differ between an account and its form. The other fields are left out, because
 * another administrator may have changed them while the form was open.
 */
export function changedRights(
  user: Pick<ShownUser, keyof UserChange>,
  { Role, Stacks, SignOn, Disabled }: Required<UserChange>,
): UserChange {
  return {
    // Always send the stacks with a new role, because a maintainer without a stack list may change
    // every stack.
    ...(Role === user.Role ? {} : { Role, Stacks }),
    ...(Stacks.join() === (user.Stacks ?? []).join() ? {} : { Stacks }),
    ...(SignOn === (user.SignOn ?? "") ? {} : { SignOn }),
    ...(Disabled === user.Disabled ? {} : { Disabled }),
  };
}
