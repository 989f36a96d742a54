import { FleetError } from "@/src/base/errors.ts";
import { globMatcher } from "@/src/base/glob.ts";
import { timeText } from "@/src/model/meta.ts";
import { changedUserSpec, dayOf, isCurrent, type User, type UserSpec } from "../model/user.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { find } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { rememberAccounts } from "./find_person.ts";

const MAX_USERS = 500;
const MAX_TOKENS = 50;
/** The maximum number of sessions per person. A further login ends the oldest session. */
const MAX_SESSIONS = 32;
const MAX_PATTERNS = 50;
const MAX_TOKEN_MS = 10 * 365 * 24 * 3_600_000;
/**
 * Valid user names. Email addresses and full names are allowed, because certificates and sign-on
 * providers use them.
 */
const NAME = /^[\p{L}\p{N}](?:[\p{L}\p{N} .,'_@+-]{0,62}[\p{L}\p{N}.])?$/u;
const TOKEN_NAME = /^[\p{L}\p{N}](?:[\p{L}\p{N} ._@-]{0,62}[\p{L}\p{N}])?$/u;
const PATTERN = /^[\w*?-]{1,63}$/;

export const isUserName = (text: string): boolean => NAME.test(text);

/**
 * Creates an account.
 * @throws FleetError conflict if the name or sign-on identity is taken, or the cluster has too many
 * users; invalid for a bad spec
 */
export function createUser(
  { tx, newId }: ControlContext,
  { spec, password, byRule }: ControlArgs<"user.create">,
): { id: string } {
  checkUser(tx, spec);
  if (tx.byName("user", spec.Name)) {
    throw new FleetError("conflict", `user ${spec.Name} already exists`);
  }
  if (tx.count("user") >= MAX_USERS) {
    throw new FleetError("conflict", `the cluster has ${MAX_USERS} users already: remove some`);
  }
  const id = newId();
  tx.create("user", {
    ID: id,
    Spec: spec,
    ...(password === undefined ? {} : { Password: password }),
    ...(byRule ? { ByRule: true } : {}),
    ...issuerOf(tx, spec),
    Tokens: [],
    Sessions: [],
  });
  return { id };
}

function checkUser(view: View, spec: UserSpec, id?: string): void {
  const { Name, SignOn } = spec;
  if (!isUserName(Name)) {
    throw new FleetError(
      "invalid",
      `invalid user name "${Name}": up to 64 letters and digits, with spaces and . , ' _ - + @ between them`,
    );
  }
  checkRights(spec);
  if (SignOn === undefined) return;
  const issuer = clusterOf(view)?.SignOn?.Issuer;
  const other = [...view.all("user")].find((user) =>
    user.ID !== id && user.Spec.SignOn === SignOn && (user.Issuer ?? issuer) === issuer
  );
  if (other) {
    throw new FleetError("conflict", `user ${other.Spec.Name} logs in as ${SignOn} already`);
  }
}

/** Checks that the list of stacks is valid for the role. @throws FleetError invalid */
export function checkRights(
  { Role, Stacks, HideOthers }: Pick<UserSpec, "Role" | "Stacks" | "HideOthers">,
): void {
  if (Role === "administrator" && (HideOthers || Stacks !== undefined)) {
    throw new FleetError("invalid", "an administrator has all stacks: choose another role");
  }
  if (HideOthers && !Stacks?.length) {
    throw new FleetError("invalid", "--hide-others needs stacks: name them with --stack");
  }
  if (Role === "deployer" && !Stacks?.length) {
    throw new FleetError(
      "invalid",
      `a deployer needs stacks: name them with --stack, or '*' for all`,
    );
  }
  if ((Stacks?.length ?? 0) > MAX_PATTERNS) {
    throw new FleetError("invalid", `more than ${MAX_PATTERNS} patterns for stacks`);
  }
  for (const pattern of Stacks ?? []) {
    if (!PATTERN.test(pattern)) {
      throw new FleetError(
        "invalid",
        `"${pattern}" is not a stack name: use letters, digits, - and _, with * for any text and ? for one character`,
      );
    }
    globMatcher(pattern);
  }
}

/**
 * Returns the `Issuer` field for an account that uses single sign-on: the cluster's current sign-on
 * provider. The account stores the provider because its `SignOn` identity is only meaningful at
 * that provider.
 */
function issuerOf(view: View, { SignOn }: UserSpec): Pick<User, "Issuer"> {
  const issuer = clusterOf(view)?.SignOn?.Issuer;
  return SignOn === undefined || issuer === undefined ? {} : { Issuer: issuer };
}

/**
 * Updates an account; its name cannot change. Also ends the account's sessions, because they carry
 * the old permissions.
 */
export function updateUser(
  { tx }: ControlContext,
  { id, change }: ControlArgs<"user.update">,
): null {
  const user = find(tx, "user", id);
  const next = { ...changedUserSpec(user.Spec, change), Name: user.Spec.Name };
  checkUser(tx, next, id);
  const { Issuer, ...rest } = user;
  const issuer = next.SignOn !== user.Spec.SignOn
    ? issuerOf(tx, next)
    : Issuer === undefined
    ? {}
    : { Issuer };
  tx.update("user", { ...rest, ...issuer, Spec: next, Sessions: [] });
  return null;
}

export function removeUser({ tx }: ControlContext, { id }: ControlArgs<"user.remove">): null {
  tx.remove("user", find(tx, "user", id).ID);
  rememberAccounts(tx);
  return null;
}

/**
 * Stores the hash of a new password. Ends all of the account's sessions except `keep`, the session
 * that is making the change. Without `replaces`, this is an administrator's reset, and the tokens
 * end too, because a thief of the old password may have made some.
 * @throws FleetError not-found; conflict if the stored hash differs from `replaces`
 */
export function setPassword(
  { tx }: ControlContext,
  { id, password, keep, replaces }: ControlArgs<"user.set-password">,
): null {
  // Wrong codes came from a holder of the old password, so their count starts anew.
  const { WrongCodes: _, ...user } = find(tx, "user", id);
  if (replaces !== undefined && user.Password !== replaces) {
    throw new FleetError(
      "conflict",
      `the password of ${user.Spec.Name} has just been changed: log in with the new one`,
    );
  }
  const Sessions = user.Sessions.filter(({ ID }) => ID === keep);
  const Tokens = replaces === undefined ? [] : user.Tokens;
  tx.update("user", { ...user, Password: password, Sessions, Tokens });
  return null;
}

/** Stores the hash of a new token, and drops the user's expired tokens. */
export function createUserToken(
  { tx, nowMs, newId }: ControlContext,
  { id, name, hash, ttlMs }: ControlArgs<"user.create-token">,
): { id: string } {
  const user = find(tx, "user", id);
  if (!TOKEN_NAME.test(name)) {
    throw new FleetError("invalid", `invalid token name "${name}": up to 64 letters and digits`);
  }
  if (!(ttlMs > 0 && ttlMs <= MAX_TOKEN_MS)) {
    throw new FleetError("invalid", "a token expires: choose a time of up to 10 years");
  }
  const current = user.Tokens.filter((token) => isCurrent(token, nowMs));
  if (current.some(({ Name }) => Name === name)) {
    throw new FleetError("conflict", `${user.Spec.Name} has a token ${name} already`);
  }
  if (current.length >= MAX_TOKENS) {
    throw new FleetError(
      "conflict",
      `${user.Spec.Name} has ${MAX_TOKENS} tokens already: remove some`,
    );
  }
  const token = {
    ID: newId(),
    Name: name,
    Hash: hash,
    CreatedAt: timeText(nowMs),
    ExpiresAt: timeText(nowMs + ttlMs),
  };
  tx.update("user", { ...user, Tokens: [...current, token] });
  return { id: token.ID };
}

/** Removes a token by its id or name. @throws FleetError not-found */
export function removeUserToken(
  { tx }: ControlContext,
  { id, token }: ControlArgs<"user.remove-token">,
): null {
  const user = find(tx, "user", id);
  const Tokens = user.Tokens.filter(({ ID, Name }) => ID !== token && Name !== token);
  if (Tokens.length === user.Tokens.length) {
    throw new FleetError("not-found", `${user.Spec.Name} has no token ${token}`);
  }
  tx.update("user", { ...user, Tokens });
  return null;
}

/** Records the day on which a token was used. */
export function recordTokenUse(
  { tx, nowMs }: ControlContext,
  { id, token }: ControlArgs<"user.token-used">,
): null {
  const user = tx.get("user", id);
  const UsedOn = dayOf(nowMs);
  if (!user?.Tokens.some(({ ID, UsedOn: last }) => ID === token && last !== UsedOn)) return null;
  const Tokens = user.Tokens.map((one) => one.ID === token ? { ...one, UsedOn } : one);
  tx.update("user", { ...user, Tokens });
  return null;
}

/** Records a login, so that every manager knows the session and can end it. */
export function openUserSession(
  { tx, nowMs, newId }: ControlContext,
  { id, from, lifeMs }: ControlArgs<"user.log-in">,
): { session: string } {
  const user = find(tx, "user", id);
  if (user.Spec.Disabled) {
    throw new FleetError("forbidden", `the account ${user.Spec.Name} is disabled`);
  }
  const session = {
    ID: newId(),
    CreatedAt: timeText(nowMs),
    ExpiresAt: timeText(nowMs + lifeMs),
    ...(from === undefined ? {} : { From: from }),
  };
  const others = user.Sessions.filter((one) => isCurrent(one, nowMs)).slice(1 - MAX_SESSIONS);
  tx.update("user", { ...user, Sessions: [...others, session] });
  return { session: session.ID };
}

/** Ends one session, or all of the user's sessions apart from the one named in `except`. */
export function endUserSessions(
  { tx }: ControlContext,
  { id, session, except }: ControlArgs<"user.end-sessions">,
): null {
  const user = find(tx, "user", id);
  const Sessions = user.Sessions.filter(({ ID }) =>
    session === undefined ? ID === except : ID !== session
  );
  if (session !== undefined && Sessions.length === user.Sessions.length) {
    throw new FleetError("not-found", `${user.Spec.Name} has no session ${session}`);
  }
  if (Sessions.length < user.Sessions.length) tx.update("user", { ...user, Sessions });
  return null;
}
