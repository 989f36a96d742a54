import { Blocks } from "../../render/blocks.ts";
import type { Verb } from "../../verb.ts";
import type { SignOn } from "../../../src/model/sign_on.ts";

export const verb: Verb = {
  define(command) {
    command.examples("fleet user sign-on show");
  },
  async run({ client, env, print }) {
    const signOn = await client.get<Partial<SignOn>>("/fleet/sign-on");
    const { Name, Issuer = "", ClientID = "", Claim = "", Rules = [] } = signOn;
    if (Name === undefined) return print("Single sign-on is not set up: fleet user sign-on set");
    const blocks = new Blocks().line("Name", Name).line("Issuer", Issuer).line("Client", ClientID);
    for (const { Value, Role, Stacks } of Rules) {
      blocks.line(`${Claim} ${Value}`, Stacks ? `${Role} of ${Stacks.join(", ")}` : Role);
    }
    env.stdout.write(blocks.toString());
  },
};
