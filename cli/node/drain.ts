import { shellWord } from "../../src/base/shell_words.ts";
import { parseNonNegativeDuration } from "../spec/values.ts";
import type { Verb } from "../verb.ts";
import { addWaitFlags, drainOne } from "./drained.ts";
import type { WaitFlags } from "./drained.ts";
import { moveVolumes, volumesInUse } from "./move_volumes.ts";
import { getNode } from "./shared.ts";

interface Flags extends WaitFlags {
  readonly moveVolumes?: boolean;
}

export const verb: Verb<Flags> = {
  define(command) {
    addWaitFlags(
      command.argument("<node>", "Host name or id, or self"),
      "Wait until no task is left on the node",
      parseNonNegativeDuration,
    ).flag("--move-volumes", "First move the volumes that its tasks use to other nodes")
      .addHelpText(
        "after",
        "\nTasks move to other nodes with the order and parallelism of their service's update settings. With\n" +
          "start-first the new task runs before the old one stops.",
      ).examples("fleet node drain --wait h2", "fleet node drain --wait --timeout 10m h2");
  },
  async run(context, [reference = ""], flags) {
    const { ID } = await getNode(context.client, reference);
    if (flags.moveVolumes) await moveVolumes(context, ID);
    // Ignore errors, because managers of older versions cannot list volumes.
    const volumes = await volumesInUse(context, ID).catch(() => []);
    if (volumes.length > 0) {
      const names = volumes.map(({ Name }) => Name).join(", ");
      context.warn(
        `the data of ${names} stays on ${reference}: fleet node drain --move-volumes ${
          shellWord(reference)
        } moves it`,
      );
    }
    await drainOne(context, reference, flags);
  },
};
