import { realClock } from "@/src/adapters/host/real_clock.ts";
import type { Ports } from "@/src/features/node_part.ts";
import type { BegunLogin } from "./open_id.adapters.ts";
import { ScryptHasher } from "./password_hasher.adapters.ts";
import type { Accounts } from "./accounts.node.ts";
import { logins } from "./handlers/log_in.ts";
import { Passwords } from "./handlers/passwords.ts";
import type { SignOnProvider } from "./handlers/sign_on_page.ts";

export function ports(accounts: Accounts): Ports {
  const passwords = new Passwords(new ScryptHasher(), realClock);
  return {
    findPerson: (proof) => accounts.find(proof),
    logins: logins(passwords, lazySignOn()),
    routeParts: { passwords },
  };
}

/** The provider of single sign-on; its code is loaded at the first login. */
function lazySignOn(): SignOnProvider<BegunLogin> {
  let loaded: Promise<SignOnProvider<BegunLogin>> | undefined;
  const provider = () =>
    loaded ??= import("./open_id.adapters.ts").then(({ OpenIdProvider }) => new OpenIdProvider());
  return {
    begin: async (...args) => await (await provider()).begin(...args),
    finish: async (...args) => await (await provider()).finish(...args),
  };
}
