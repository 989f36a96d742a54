/** The words of the audit log for a change of an account. They have no hash and no key. */
import type { User } from "../model/user.ts";

export function accountChanges(before: User | undefined, after: User | undefined): string[] {
  if (!before || !after) return settingsOf((before ?? after)!);
  return [
    ...changedSettings(before, after),
    ...changedLogin(before, after),
    ...changedTokens(before, after),
  ];
}

const SETTINGS: Readonly<Record<string, (user: User) => string | undefined>> = {
  "role": ({ Spec }) => Spec.Role,
  "stacks": ({ Spec }) => Spec.Stacks?.join(" "),
  "hide-others": ({ Spec }) => Spec.HideOthers ? "on" : undefined,
  "single sign-on": ({ Spec }) => Spec.SignOn,
};

function settingsOf(user: User): string[] {
  return Object.entries(SETTINGS).flatMap(([name, valueOf]) => {
    const value = valueOf(user);
    return value === undefined ? [] : `${name} ${value}`;
  });
}

function changedSettings(before: User, after: User): string[] {
  const changes: string[] = [];
  for (const [name, valueOf] of Object.entries(SETTINGS)) {
    const unset = name === "stacks" ? "all" : "none";
    const old = valueOf(before) ?? unset;
    const now = valueOf(after) ?? unset;
    if (old !== now) changes.push(`${name} ${old} -> ${now}`);
  }
  if (before.Spec.Disabled !== after.Spec.Disabled) {
    changes.push(after.Spec.Disabled ? "disabled" : "enabled");
  }
  return changes;
}

function changedLogin(before: User, after: User): string[] {
  const changes: string[] = [];
  if (before.Password !== after.Password) changes.push("new password");
  if (before.Factor?.Secret !== after.Factor?.Secret) {
    changes.push(after.Factor ? "second factor added" : "second factor removed");
  }
  for (const { From } of lacking(after.Sessions, before.Sessions)) {
    if (From !== undefined) changes.push(`from ${From}`);
  }
  return changes;
}

function changedTokens(before: User, after: User): string[] {
  return [
    ...lacking(after.Tokens, before.Tokens).map(({ Name }) => `token ${Name} created`),
    ...lacking(before.Tokens, after.Tokens).map(({ Name }) => `token ${Name} ended`),
  ];
}

/** The entries of `all` that `others` does not have. */
function lacking<T extends { readonly ID: string }>(all: readonly T[], others: readonly T[]): T[] {
  return all.filter(({ ID }) => !others.some((other) => other.ID === ID));
}
