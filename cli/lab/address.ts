import { defineVerb } from "../verb.ts";
import { addNameFlag, labName } from "./shared.ts";

export const verb = defineVerb({
  define: (command) =>
    addNameFlag(
      command.argument("<machine>", "A host (h1, h2 …) or a router (r1, r2 …)")
        .argument("[address]", "An address in the same subnet (default: a free one)"),
    ).examples("fleet lab address h2", "fleet lab address r1"),
  async run({ env }, [machine = "", address], flags) {
    return await (await env.lab()).labAddress({ name: labName(flags), machine, address }, env);
  },
});
