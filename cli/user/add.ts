import { defineVerb, type VerbContext } from "../verb.ts";
import { addRightsFlags, rightsIn, secretIn } from "./shared.ts";
import { sightSentence } from "@/src/features/accounts/model/sight_words.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { UserSpec } from "@/src/features/accounts/model/user.ts";
import type { Policy } from "@/src/model/cluster/cluster.ts";
import { linesText, wrapped } from "../render/lines.ts";

export const verb = defineVerb({
  define: (command) =>
    addRightsFlags(command.argument("<person>", "Name, such as ann"), " (default viewer)")
      .value("--password-file <path>", "File with the password, or - (default a new one)")
      .flag("-q, --quiet", "Print the password only")
      .addHelpText(
        "after",
        "\nThe new password is shown only once. With --sign-on and no --password-file, the person has none.\n" +
          "From the first account on, a client certificate needs an account of its name.",
      )
      .examples(
        "fleet user add ann",
        "fleet user add --role maintainer --stack minecraft --hide-others tom",
        "fleet user add --role deployer --stack 'shop-*' --stack blog bob",
        "fleet user add --role administrator --sign-on eve@example.com eve",
      ),
  async run(context, [name = ""], flags) {
    const { client, print } = context;
    const given = await secretIn(context, "--password-file", flags.passwordFile) ??
      (flags.signOn === undefined ? undefined : "");
    const rights = await rightsIn(context, flags);
    const { Password } = await client.post<{ Password?: string }>("/fleet/users", {
      body: {
        Name: name,
        ...rights,
        ...(given === undefined ? {} : { Password: given }),
      },
    });
    if (flags.quiet) return Password === undefined ? undefined : print(Password);
    print(name);
    if (Password !== undefined) print(`Password: ${Password}`);
    await explainSight(context, { Name: name, Role: "viewer", ...rights });
  },
});

/** Writes to standard error, because scripts read the name and the password. */
async function explainSight({ client, env, warn }: VerbContext, user: UserSpec): Promise<void> {
  // The account exists by now, so a failure here must not fail the command.
  const policy = await client.get<Policy>("/fleet/policy").catch(() => undefined);
  const seesValues = user.Role !== "viewer" || policy?.ViewerEnv !== "names";
  const width = env.stderr.isTTY ? env.stderr.columns() : Infinity;
  warn(linesText(wrapped(sightSentence(user, seesValues), width, ""), false).trimEnd());
  if (user.HideOthers || user.Role === "administrator") return;
  const stack = user.Stacks ? "" : " --stack APP";
  warn(`To hide other apps: fleet user set${stack} --hide-others ${shellWord(user.Name)}`);
}
