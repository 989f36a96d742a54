import { FleetError } from "@/src/base/errors.ts";
import type { ApiSwarm } from "@/src/client/api_types.ts";
import { postUpdate } from "../post_update.ts";
import { defineVerb } from "../verb.ts";
import { unlockInstructions } from "./join_command.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).flag("-q, --quiet", "Print the key only").flag(
      "--rotate",
      "Create a new key",
    )
      .examples("fleet unlock-key --quiet"),
  async run({ client, env, print }, _args, { quiet, rotate, format }) {
    if (rotate) {
      const swarm = await client.get<ApiSwarm>("/swarm");
      if (!swarm.Spec.EncryptionConfig?.AutoLockManagers) {
        throw new FleetError(
          "conflict",
          "cannot rotate: autolock is off. Turn it on with: fleet update --autolock",
        );
      }
      await postUpdate(client, { path: "/swarm", read: swarm }, {
        query: { rotateManagerUnlockKey: true },
        body: swarm.Spec,
      });
      if (!quiet && format !== "json") print("Successfully rotated manager unlock key.\n");
    }
    const { UnlockKey } = await client.get<{ UnlockKey: string }>("/swarm/unlockkey");
    if (!UnlockKey) throw new FleetError("not-found", "no unlock key is set");
    if (format === "json") return printJson({ print }, { UnlockKey });
    if (quiet) print(UnlockKey);
    else env.stdout.write(unlockInstructions(UnlockKey));
  },
});
