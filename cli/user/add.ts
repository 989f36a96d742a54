import { defineVerb } from "../verb.ts";
import { addRightsFlags, explainSight, rightsIn, secretIn } from "./shared.ts";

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
        "fleet user add --role maintainer --stack minecraft tom",
        "fleet user add --role deployer --stack 'shop-*' --stack blog bob",
        "fleet user add --role administrator --sign-on eve@example.com eve",
      ),
  async run(context, [name = ""], flags) {
    const { client, print } = context;
    const given = await secretIn(context, "--password-file", flags.passwordFile) ??
      (flags.signOn === undefined ? undefined : "");
    const rights = rightsIn(flags);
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
    explainSight(context, { Name: name, Role: "viewer", ...rights });
  },
});
