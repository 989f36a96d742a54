import { defineVerb } from "../verb.ts";
import { statusText } from "./status.ts";

export const verb = defineVerb({
  define: (command) => command.examples("fleet ui disable"),
  async run({ client, print }) {
    await client.remove("/fleet/ui");
    print(statusText(await client.get("/fleet/ui")));
  },
});
