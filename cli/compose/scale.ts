import { FleetError, withCause } from "@/src/base/errors.ts";
import { parseScale } from "../project/up.ts";
import { defineVerb } from "../verb.ts";
import { verb as up } from "./up.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service=number...>", "Services and their numbers of replicas")
      .flag("--no-deps", "Leave out the services that the named ones depend on")
      .examples("fleet compose scale web=3", "fleet compose scale --no-deps web=2 worker=0"),
  async run(context, pairs, flags) {
    const scale = pairs.map(parsePair);
    const keys = scale.map(([key]) => key);
    return await up.run(context, keys, { ...flags, scale, detach: true, removeOrphans: false });
  },
});

function parsePair(text: string): [string, number] {
  try {
    return parseScale(text);
  } catch (error) {
    throw new FleetError("invalid", withCause(`${text} is no number of replicas`, error));
  }
}
