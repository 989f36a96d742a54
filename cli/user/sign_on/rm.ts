import { defineVerb } from "../../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.addHelpText("after", "\nAccounts stay, and so do open sessions.")
      .examples("fleet user sign-on rm"),
  async run({ client }) {
    await client.remove("/fleet/sign-on");
  },
});
