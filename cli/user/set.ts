import { FleetError } from "@/src/base/errors.ts";
import { defineVerb } from "../verb.ts";
import { addRightsFlags, rightsIn, userPath } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    addRightsFlags(command.argument("<person>", "Name"), "")
      .flag("--disabled", "Refuse logins, tokens and certificates; --disabled=false allows them")
      .addHelpText(
        "after",
        "\nThe person's sessions end. --stack replaces all patterns, and --hide-others=false shows all apps again.",
      )
      .examples(
        "fleet user set --role maintainer ann",
        "fleet user set --role deployer --stack 'shop-*' bob",
        "fleet user set --stack minecraft --hide-others tom",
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
        ...await rightsIn(context, flags),
        ...(disabled === undefined ? {} : { Disabled: disabled }),
      },
    });
    print(name);
  },
});
