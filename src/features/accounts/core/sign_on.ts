import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { checkRights } from "./users.ts";

const MAX_RULES = 50;
const MAX_NAME = 40;
/**
 * Matches the issuer URLs that may use plain HTTP. These are the loopback URLs, where the provider
 * runs on the manager's own machine, as in a test.
 */
const LOOPBACK = /^http:\/\/(localhost|127\.\d+\.\d+\.\d+|\[::1\])(:\d+)?(\/|$)/;

/** Sets or removes single sign-on. @throws FleetError invalid, not-found */
export function setSignOn({ tx }: ControlContext, { signOn }: ControlArgs<"sign-on.set">): null {
  const { SignOn: before, ...cluster } = findCluster(tx);
  if (before && before.Issuer !== signOn?.Issuer) {
    // The provider is changing. A single sign-on account without an `Issuer` belongs to the old
    // provider, so record the old issuer in each such account now.
    for (const user of [...tx.all("user")]) {
      if (user.Spec.SignOn === undefined || user.Issuer !== undefined) continue;
      tx.update("user", { ...user, Issuer: before.Issuer });
    }
  }
  if (signOn === undefined) {
    if (!before) throw new FleetError("not-found", "single sign-on is not set up");
    tx.update("cluster", cluster);
    return null;
  }
  const refuse = (sentence: string) => {
    throw new FleetError("invalid", sentence);
  };
  if (!URL.canParse(signOn.Issuer) || !/^https:\/\//.test(signOn.Issuer)) {
    if (!LOOPBACK.test(signOn.Issuer)) {
      refuse(`"${signOn.Issuer}" is not an issuer: write its address with https://`);
    }
  }
  if (signOn.ClientID === "") refuse("the provider needs a client id");
  if (!/^[^\p{Cc}]+$/u.test(signOn.Name) || signOn.Name.length > MAX_NAME) {
    refuse(`the provider's name has 1 to ${MAX_NAME} characters`);
  }
  const { Rules = [], Claim } = signOn;
  if (Rules.length > MAX_RULES) refuse(`more than ${MAX_RULES} rules`);
  if (Rules.length > 0 && Claim === undefined) refuse("rules need a claim, such as groups");
  for (const rule of Rules) {
    if (rule.Role === "deployer" && !rule.Stacks?.length) {
      refuse(
        `the rule for ${rule.Value} gives the role deployer: add its stacks, as in deployer:shop-*`,
      );
    }
    if (rule.Role === "viewer" && rule.Stacks) {
      refuse(`the rule for ${rule.Value} gives the role viewer: leave out its stacks`);
    }
    checkRights(rule);
  }
  // If the new settings have no client secret, keep the old secret, unless the issuer or the client
  // id changes.
  const secret = signOn.ClientSecret ??
    (before?.Issuer === signOn.Issuer && before.ClientID === signOn.ClientID
      ? before.ClientSecret
      : undefined);
  const SignOn = { ...signOn, ...(secret === undefined ? {} : { ClientSecret: secret }) };
  tx.update("cluster", { ...cluster, SignOn });
  return null;
}
