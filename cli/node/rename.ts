import { FleetError } from "@/src/base/errors.ts";
import { checkNodeName } from "@/src/model/names.ts";
import { defineVerb } from "../verb.ts";
import { getNode } from "@/src/client/nodes.ts";
import { putNode } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<node>", "Host name or id, or self").argument("<name>", "The new name")
      .addHelpText(
        "after",
        "\nThe machine's host name does not change. Constraints (node.hostname==NAME) use the host name that the\n" +
          "node joined with. If the machine was renamed since, rename the node to the same name.",
      )
      .examples("fleet node rename h1 kitchen"),
  async run({ client, print }, [reference = "", name = ""]) {
    if (name === "") throw new FleetError("invalid", "the new name is empty");
    checkNodeName(name);
    const node = await getNode(client, reference);
    await putNode(client, node, { ...node.Spec, Name: name });
    print(name);
  },
});
