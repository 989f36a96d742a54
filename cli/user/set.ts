import { FleetError } from "@/src/base/errors.ts";
import { defineVerb } from "../verb.ts";
import { addRightsFlags, explainSight, rightsIn, userPath, usersNamed } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    addRightsFlags(command.argument("<person>", "Name"), "")
      .flag("--disabled", "Refuse logins, tokens and certificates; --disabled=false allows them")
      .addHelpText(
        "after",
        "\nThe person's sessions end. --stack replaces all patterns, and --stack '*' gives all apps.",
      )
      .examples(
        "fleet user set --role maintainer ann",
        "fleet user set --role deployer --stack 'shop-*' bob",
        "fleet user set --stack minecraft tom",
        "fleet user set --disabled eve",
      ),
  async run(context, [name = ""], flags) {
    const { client, print } = context;
    if (Object.keys(flags).length === 0) {
      throw new FleetError("invalid", "nothing to set: name at least one setting");
    }
    const { disabled } = flags;
    await client.post(`${userPath(name)}/update`, {
      body: {
        ...rightsIn(flags),
        ...(disabled === undefined ? {} : { Disabled: disabled }),
      },
    });
    print(name);
    if (flags.hideOthers !== false) return;
    // The person may expect the flag to show all apps, which only a viewer's account does.
    for (const user of await usersNamed(context, [name])) explainSight(context, user);
  },
});
