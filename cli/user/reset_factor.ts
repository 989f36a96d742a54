import { defineVerb } from "../verb.ts";
import { userPath } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<person>", "Name")
      .addHelpText(
        "after",
        "\nThe person's sessions and tokens end, and the password alone logs in again.",
      )
      .examples("fleet user reset-factor ann"),
  async run({ client, print }, [name = ""]) {
    await client.remove(`${userPath(name)}/factor`);
    print(name);
  },
});
