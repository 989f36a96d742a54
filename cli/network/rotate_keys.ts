import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.addHelpText(
      "after",
      "\nThe keys of encrypted networks rotate every 12 hours. This rotates them at once, for example after\n" +
        "a node was lost. Connections are not interrupted.",
    ).examples("fleet network rotate-keys"),
  async run({ client, print }) {
    await client.request("POST", "/fleet/network-keys/rotate");
    print("The keys of encrypted networks were rotated.");
  },
});
