import { FleetError } from "@/src/base/errors.ts";
import type { ApiSwarm } from "@/src/client/api_types.ts";
import { postUpdate } from "../post_update.ts";
import { defineVerb } from "../verb.ts";
import { joinInstructions, managerAddress } from "./join_command.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).usage("[options] worker|manager").argument("<role>", "worker or manager")
      .flag("-q, --quiet", "Print the token only")
      .flag("--rotate", "Create a new token; the old one becomes invalid at once")
      .addHelpText(
        "after",
        "\nThese tokens let machines join until you rotate them. For one that expires: fleet token create.\n" +
          "For a person's or a script's access to the API: fleet user token create.",
      )
      .examples("fleet join-token worker", "fleet join-token --quiet manager"),
  async run({ client, env, print }, [role], { quiet, rotate, format }) {
    if (role !== "worker" && role !== "manager") {
      throw new FleetError("invalid", `the role must be worker or manager, not "${role}"`);
    }
    if (rotate) {
      const swarm = await client.get<ApiSwarm>("/swarm");
      const which = role === "worker" ? "rotateWorkerToken" : "rotateManagerToken";
      await postUpdate(client, { path: "/swarm", read: swarm }, {
        query: { [which]: true },
        body: swarm.Spec,
      });
      if (!quiet && format !== "json") print(`Successfully rotated ${role} join token.\n`);
    }
    const { JoinTokens } = await client.get<ApiSwarm>("/swarm");
    const token = role === "worker" ? JoinTokens.Worker : JoinTokens.Manager;
    if (format === "json") {
      return printJson({ print }, {
        Role: role,
        Token: token,
        Address: (await managerAddress(client)).address,
      });
    }
    if (quiet) return print(token);
    const { address } = await managerAddress(client);
    env.stdout.write(`${joinInstructions(role, token, address)}\n`);
  },
});
