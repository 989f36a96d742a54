import { bool, type Infer, int, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import { metaFields, timeMs, timeText } from "@/src/model/meta.ts";
import { type Role, ROLES } from "@/src/model/access/roles.ts";
import { coversStack, type Person } from "@/src/model/access/person.ts";
import type { View } from "@/src/model/view.ts";

export const UserSpec = obj({
  Name: str,
  Role: oneOf(ROLES),
  /** Patterns for the names of the stacks that the person sees and may change; absent means all. */
  Stacks: opt(list(str)),
  /** Set if neither the pattern `*` nor the policy `HostAccess` opens other apps to the person. */
  HideOthers: opt(bool),
  /**
   * The person's identity at the single sign-on provider: the `sub` claim, or a verified e-mail
   * address.
   */
  SignOn: opt(str),
  Disabled: opt(bool),
});
export type UserSpec = Infer<typeof UserSpec>;

/**
 * An update to an account. Omitted fields keep their values; an empty list or string clears a
 * field.
 */
export const UserChange = obj({
  Role: opt(oneOf(ROLES)),
  Stacks: opt(list(str)),
  HideOthers: opt(bool),
  SignOn: opt(str),
  Disabled: opt(bool),
});
export type UserChange = Infer<typeof UserChange>;

/** Applies `change` to the spec and drops the fields that are then empty. */
export function changedUserSpec(spec: UserSpec, change: UserChange): UserSpec {
  const role = change.Role ?? spec.Role;
  const hidesOthers = change.HideOthers ?? (role !== "administrator" && spec.HideOthers);
  // A viewer's stacks only say what the person sees, so they end with that limit.
  const needsNoStacks = role === "administrator" ||
    (role === "viewer" && change.HideOthers === false);
  const old = needsNoStacks ? { ...spec, Stacks: [] } : spec;
  const { Stacks = [], SignOn = "", Disabled, HideOthers: _, ...rest } = { ...old, ...change };
  return {
    ...rest,
    ...(Stacks.length > 0 ? { Stacks } : {}),
    ...(hidesOthers ? { HideOthers: true } : {}),
    ...(SignOn === "" ? {} : { SignOn }),
    ...(Disabled ? { Disabled } : {}),
  };
}

/** Whether the person sees only `Stacks`. The pattern `*` also shows what is outside all stacks. */
export function isLimited(
  { Stacks, HideOthers }: Pick<UserSpec, "Stacks" | "HideOthers">,
): boolean {
  return HideOthers === true || (Stacks !== undefined && !Stacks.includes("*"));
}

/** An API token for use by programs. The cluster stores only a hash of the token. */
const UserToken = obj({
  ID: str,
  Name: str,
  /** Internal: SHA-256 of the token's text, in hexadecimal. */
  Hash: str,
  CreatedAt: str,
  ExpiresAt: str,
  /** The day on which the token was last used, such as 2026-01-31. */
  UsedOn: opt(str),
});
type UserToken = Infer<typeof UserToken>;

/** A login to the dashboard, valid on every manager. */
const UserSession = obj({
  ID: str,
  CreatedAt: str,
  ExpiresAt: str,
  /** The address that the browser connected from. */
  From: opt(str),
});
type UserSession = Infer<typeof UserSession>;

/** Internal: the second factor of a password. */
const Factor = obj({
  /** The TOTP key, in Base32. */
  Secret: str,
  /** The time step of the last accepted code. Only later codes are accepted. */
  Step: int,
  /** The digests of the unused recovery codes. */
  Recovery: list(str),
});
export type Factor = Infer<typeof Factor>;

export const User = obj({
  ...metaFields,
  Spec: UserSpec,
  /** Internal: the password's hash, with the parameters of the hash function. */
  Password: opt(str),
  Factor: opt(Factor),
  /** The number of wrong codes in a row, and the time of the last. */
  WrongCodes: opt(obj({ Count: int, At: str })),
  /**
   * Whether a single sign-on rule created the account. If so, the rules also determine its role.
   */
  ByRule: opt(bool),
  /**
   * The sign-on provider that issued the identity in `Spec.SignOn`. Absent if the account was
   * created before the cluster had any provider. The identity is then assumed to come from
   * whichever provider the cluster gets first.
   */
  Issuer: opt(str),
  Tokens: list(UserToken),
  Sessions: list(UserSession),
});
export type User = Infer<typeof User>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    user: User;
  }
}

/** A user as the API shows it, without hashes. Times are RFC 3339. */
export interface ShownUser {
  readonly ID: string;
  readonly Name: string;
  readonly Role: Role;
  readonly Stacks?: readonly string[];
  readonly HideOthers?: boolean;
  readonly SignOn?: string;
  readonly Disabled: boolean;
  readonly HasPassword: boolean;
  /** Present if the password has a second factor; has the number of unused recovery codes. */
  readonly Factor?: { readonly RecoveryCodes: number };
  readonly CreatedAt: string;
  readonly Tokens: readonly Omit<UserToken, "Hash">[];
  readonly Sessions: readonly (UserSession & { readonly Current?: true })[];
}

export function personOf({ ID, Spec }: User): Person {
  const { Name, Role, Stacks, HideOthers } = Spec;
  return {
    id: ID,
    name: Name,
    role: Role,
    ...(Stacks === undefined ? {} : { stacks: Stacks }),
    ...(isLimited(Spec) ? { hideOthers: true } : {}),
    ...(HideOthers ? { keptFromHosts: true } : {}),
  };
}

export const isCurrent = ({ ExpiresAt }: { readonly ExpiresAt: string }, nowMs: number): boolean =>
  timeMs(ExpiresAt) > nowMs;

/** A day as in `UsedOn`. */
export const dayOf = (ms: number): string => timeText(ms).slice(0, 10);

/**
 * Whether only administrators can change the stack, and have made all of these `versions`.
 * It is for versions that name their author only as the audit log does.
 */
export function isOfAdministrators(
  view: View,
  stack: string,
  versions: readonly { readonly Author: string; readonly Time: string }[],
): boolean {
  const users = [...view.all("user")];
  return versions.every(({ Author, Time }) =>
    /^[^()]+ \(uid \d+\)( via dashboard)?$/.test(Author) ||
    // A later account of the same name can be another person's.
    users.some(({ Spec: { Name, Role }, CreatedAt }) =>
      Role === "administrator" && Author.startsWith(`${Name} (`) &&
      timeMs(CreatedAt) <= timeMs(Time)
    )
  ) &&
    users.every(({ Spec: { Role, Stacks } }) =>
      Role === "administrator" || Role === "viewer" ||
      Stacks && !coversStack({ stacks: Stacks }, stack)
    );
}
