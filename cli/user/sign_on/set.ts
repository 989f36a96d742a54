import { FleetError } from "@/src/base/errors.ts";
import { ROLES } from "@/src/model/access/roles.ts";
import { defineVerb } from "../../verb.ts";
import { secretIn } from "../shared.ts";
import type { SignOnRule } from "@/src/model/access/sign_on.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<issuer>", "Address of an OpenID Connect provider")
      .value("--client-id <string>", "Id that the provider gave to fleet")
      .value("--client-secret-file <path>", "File with the secret that belongs to it, or -")
      .value("--name <string>", "Name on the login page (default the provider's host name)")
      .value("--claim <name>", "Claim that the rules are about (default groups)")
      .list("--rule <value=role>", "Role of people without an account, such as ops=administrator")
      .list("--scope <name>", "Scope to ask for, beside openid, profile and email")
      .addHelpText(
        "after",
        "\nThe provider must know the dashboard's address on each manager, such as https://h1:2380/, as a redirect URI.",
      )
      .examples(
        "fleet user sign-on set --client-id fleet --client-secret-file secret https://id.example.com",
        "fleet user sign-on set --client-id fleet --rule ops=administrator --rule 'web=deployer:shop-*' https://id.example.com",
      ),
  async run(context, [issuer = ""], flags) {
    const { claim, clientId, rule, scope } = flags;
    if (clientId === undefined) {
      throw new FleetError(
        "invalid",
        "--client-id: the provider shows it where you register fleet",
      );
    }
    const secret = await secretIn(context, "--client-secret-file", flags.clientSecretFile);
    await context.client.post("/fleet/sign-on", {
      body: {
        Name: flags.name ?? URL.parse(issuer)?.hostname ?? issuer,
        Issuer: issuer,
        ClientID: clientId,
        ...(secret === undefined ? {} : { ClientSecret: secret }),
        ...(scope ? { Scopes: scope } : {}),
        ...(claim || rule ? { Claim: claim ?? "groups" } : {}),
        ...(rule ? { Rules: rule.map(parseRule) } : {}),
      },
    });
    context.print(issuer);
  },
});

/** Parses `VALUE=ROLE[:PATTERN,…]`. @throws FleetError invalid */
function parseRule(text: string): SignOnRule {
  const [, Value = "", word, stacks] = /^(.+)=(\w+)(?::(.+))?$/.exec(text) ?? [];
  const Role = ROLES.find((role) => role === word);
  if (Role) return { Value, Role, ...(stacks ? { Stacks: stacks.split(",") } : {}) };
  throw new FleetError(
    "invalid",
    `--rule ${text}: write it as VALUE=ROLE, or VALUE=deployer:STACK,…; roles are ${
      ROLES.join(", ")
    }`,
  );
}
