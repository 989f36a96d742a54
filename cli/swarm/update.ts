import { FleetError } from "@/src/base/errors.ts";
import type { ApiSwarm } from "@/src/client/api_types.ts";
import { postUpdate } from "../post_update.ts";
import { defineVerb } from "../verb.ts";
import { unlockInstructions } from "./join_command.ts";
import { addExternalCaFlag, addSettingsFlags, changedSettings, withCaFiles } from "./settings.ts";

export const verb = defineVerb({
  define: (command) =>
    addExternalCaFlag(addSettingsFlags(command, false))
      .allowExcessArguments()
      .addHelpText(
        "after",
        "\nThese are the settings of Swarm; fleet policy has fleet's own. For a new version of fleet: fleet upgrade.\n" +
          "For new images of an app: fleet stack update.",
      )
      .examples("fleet update --task-history-limit 2", "fleet update --autolock=false"),
  async run(context, [name], flags) {
    const { client, env } = context;
    if (name !== undefined) {
      throw new FleetError(
        "invalid",
        `this command changes the cluster's settings, and takes no name: for newer images of a stack, use fleet stack update ${name}`,
      );
    }
    if (Object.keys(flags).length === 0) {
      throw new FleetError("invalid", "nothing to update: name at least one setting");
    }
    const settings = await withCaFiles(flags, (path) => env.readFile(path, "other"));
    const swarm = await client.get<ApiSwarm>("/swarm");
    await postUpdate(client, { path: "/swarm", read: swarm }, {
      body: changedSettings(swarm.Spec, settings),
    });
    context.print("Swarm updated.");
    const wasLocked = swarm.Spec.EncryptionConfig?.AutoLockManagers ?? false;
    if (!flags.autolock || wasLocked) return;
    const { UnlockKey } = await client.get<{ UnlockKey: string }>("/swarm/unlockkey");
    env.stdout.write(`${unlockInstructions(UnlockKey)}`);
  },
});
