import { defineVerb } from "../verb.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).addHelpText(
      "after",
      "\nBrowsers trust names such as photos.lan once this certificate is among their authorities.",
    ).examples("fleet domain root > fleet.pem"),
  async run({ client, env, print }, _args, { format }) {
    const Certificate = await (await client.request("GET", "/fleet/domains/root")).text();
    if (format === "json") return printJson({ print }, { Certificate });
    env.stdout.write(Certificate);
  },
});
