import { Blocks } from "../../render/blocks.ts";
import { defineVerb } from "../../verb.ts";
import type { SignOn } from "@/src/model/access/sign_on.ts";
import { addJsonFlag, printJson } from "../../json_flag.ts";

export const verb = defineVerb({
  define: (command) => addJsonFlag(command).examples("fleet user sign-on show"),
  async run({ client, env, print }, _args, { format }) {
    const signOn = await client.get<Partial<SignOn>>("/fleet/sign-on");
    if (format === "json") return printJson({ print }, signOn);
    const { Name, Issuer = "", ClientID = "", Claim = "", Rules = [] } = signOn;
    if (Name === undefined) return print("Single sign-on is not set up: fleet user sign-on set");
    const blocks = new Blocks().line("Name", Name).line("Issuer", Issuer).line("Client", ClientID);
    for (const { Value, Role, Stacks } of Rules) {
      blocks.line(`${Claim} ${Value}`, Stacks ? `${Role} of ${Stacks.join(", ")}` : Role);
    }
    env.stdout.write(blocks.toString());
  },
});
