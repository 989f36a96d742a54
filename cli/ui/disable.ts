import type { Verb } from "../verb.ts";
import { statusText } from "./status.ts";

export const verb: Verb = {
  define(command) {
    command.examples("fleet ui disable");
  },
  async run({ client, print }) {
    await client.remove("/fleet/ui");
    print(statusText(await client.get("/fleet/ui")));
  },
};
