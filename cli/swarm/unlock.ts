import { FleetError } from "@/src/base/errors.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) => command.examples("fleet unlock", "cat key | fleet unlock"),
  async run({ client, env }) {
    const state = (await client.get<ApiInfo>("/info")).Swarm?.LocalNodeState;
    if (state === "inactive") {
      throw new FleetError(
        "unavailable",
        "this node is not in a cluster, so there is nothing to unlock",
      );
    }
    if (state !== "locked") throw new FleetError("conflict", "swarm is not locked");
    const key = await env.stdin.readLine({ prompt: "Please enter unlock key: ", hidden: true });
    if (!key?.trim()) throw new FleetError("invalid", "the unlock key is empty");
    await client.post("/swarm/unlock", { body: { UnlockKey: key.trim() } });
  },
});
