/** The cluster's stored settings for single sign-on, and the rules that give people their roles. */
import { type Infer, list, obj, oneOf, opt, str } from "../json.ts";
import { ROLES } from "./roles.ts";

/** A rule that gives `Role` to everyone whose sign-on claim (such as `groups`) has `Value`. */
export const SignOnRule = obj({ Value: str, Role: oneOf(ROLES), Stacks: opt(list(str)) });
export type SignOnRule = Infer<typeof SignOnRule>;

/** Single sign-on with an OpenID Connect provider. */
export const SignOn = obj({
  /** The provider's name on the login button: "Log in with NAME". */
  Name: str,
  Issuer: str,
  ClientID: str,
  /** Internal: never shown by the API. */
  ClientSecret: opt(str),
  Scopes: opt(list(str)),
  /** The claim that the rules match against, such as `groups`. */
  Claim: opt(str),
  /**
   * The first matching rule applies. Without a match, only people whose account an administrator
   * created can log in.
   */
  Rules: opt(list(SignOnRule)),
});
export type SignOn = Infer<typeof SignOn>;
