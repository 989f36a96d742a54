import { defineVerb } from "../verb.ts";
import { secretIn, userPath } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<person>", "Name")
      .value("--password-file <path>", "File with the password, or - (default a new one)")
      .addHelpText(
        "after",
        "\nThe person's sessions and tokens end. A new password is shown only once.",
      )
      .examples("fleet user password ann", "fleet user password --password-file secret.txt ann"),
  async run(context, [name = ""], { passwordFile }) {
    const given = await secretIn(context, "--password-file", passwordFile);
    const { Password } = await context.client.post<{ Password?: string }>(
      `${userPath(name)}/password`,
      { body: given === undefined ? {} : { Password: given } },
    );
    context.print(Password ?? name);
  },
});
