import { defineVerb } from "../verb.ts";
import { addRightsFlags, rightsIn, secretIn } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    addRightsFlags(command.argument("<person>", "Name, such as ann"), " (default viewer)")
      .value("--password-file <path>", "File with the password, or - (default a new one)")
      .flag("-q, --quiet", "Print the password only")
      .addHelpText(
        "after",
        "\nThe new password is shown only once. With --sign-on and no --password-file, the person has none.",
      )
      .examples(
        "fleet user add ann",
        "fleet user add --role deployer --stack 'shop-*' --stack blog bob",
        "fleet user add --role administrator --sign-on eve@example.com eve",
      ),
  async run(context, [name = ""], flags) {
    const { client, print } = context;
    const given = await secretIn(context, "--password-file", flags.passwordFile) ??
      (flags.signOn === undefined ? undefined : "");
    const { Password } = await client.post<{ Password?: string }>("/fleet/users", {
      body: {
        Name: name,
        ...rightsIn(flags),
        ...(given === undefined ? {} : { Password: given }),
      },
    });
    if (flags.quiet) return Password === undefined ? undefined : print(Password);
    print(name);
    if (Password !== undefined) print(`Password: ${Password}`);
  },
});
