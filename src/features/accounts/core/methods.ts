import type { Handlers } from "@/src/core/control/feature.ts";
import type { Factor, UserChange, UserSpec } from "../model/user.ts";
import type { SignOn } from "@/src/model/access/sign_on.ts";
import { addFactor, removeFactor, spendCode } from "./second_factor.ts";
import { setSignOn } from "./sign_on.ts";
import {
  createUser,
  createUserToken,
  endUserSessions,
  openUserSession,
  recordTokenUse,
  removeUser,
  removeUserToken,
  setPassword,
  updateUser,
} from "./users.ts";

interface Methods {
  "user.create": {
    /** `password` is a hash. `byRule` is set for an account that single sign-on creates. */
    args: { spec: UserSpec; password?: string; byRule?: true };
    result: { id: string };
  };
  /**
   * Changes an account, except for its name, and ends its sessions. The leader applies `change` to
   * the newest spec, so that two changes at the same time both take effect.
   */
  "user.update": { args: { id: string; change: UserChange }; result: null };
  "user.remove": { args: { id: string }; result: null };
  /**
   * Sets an account's password hash to `password`, and ends all of the account's sessions except
   * the session with the id `keep`. `replaces` is the hash that the person's old password was
   * checked against; the call fails if the account's hash has changed since that check. An
   * administrator's reset has no `replaces`, and also ends the tokens.
   */
  "user.set-password": {
    args: { id: string; password: string; keep?: string; replaces?: string };
    result: null;
  };
  /** Ends all sessions except `keep`. `password` is the hash that the person has just matched. */
  "user.add-factor": {
    args: { id: string; factor: Factor; password: string; keep?: string };
    result: null;
  };
  /** Ends all sessions except `keep`. An administrator's reset also ends the tokens. */
  "user.remove-factor": { args: { id: string; keep?: string; isReset?: true }; result: null };
  /** `hash` is the typed code's digest, and `step` its time step if it is a right TOTP code. */
  "user.check-code": {
    args: { id: string; hash: string; step?: number };
    result: { accepted: boolean };
  };
  "user.create-token": {
    args: { id: string; name: string; hash: string; ttlMs: number };
    result: { id: string };
  };
  /** `token` is an id or a name. */
  "user.remove-token": { args: { id: string; token: string }; result: null };
  "user.token-used": { args: { id: string; token: string }; result: null };
  "user.log-in": {
    args: { id: string; lifeMs: number; from?: string };
    result: { session: string };
  };
  "user.end-sessions": {
    args: { id: string; session?: string; except?: string };
    result: null;
  };
  /** Configures single sign-on, or turns it off if `signOn` is omitted. */
  "sign-on.set": { args: { signOn?: SignOn }; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

export const methods: Handlers<keyof Methods> = {
  "user.create": createUser,
  "user.update": updateUser,
  "user.remove": removeUser,
  "user.set-password": setPassword,
  "user.add-factor": addFactor,
  "user.remove-factor": removeFactor,
  "user.check-code": spendCode,
  "user.create-token": createUserToken,
  "user.remove-token": removeUserToken,
  "user.token-used": recordTokenUse,
  "user.log-in": openUserSession,
  "user.end-sessions": endUserSessions,
  "sign-on.set": setSignOn,
};
