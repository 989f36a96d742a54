import { FleetError } from "@/src/base/errors.ts";
import type { ListedChannel } from "@/src/features/notifications/channel.model.ts";
import { segment } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { reportDelivery } from "./delivery.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[channel...]", "Names (default all)").examples("fleet notify test ntfy"),
  async run(context, given) {
    const { client } = context;
    const names = given.length > 0
      ? given
      : (await client.get<ListedChannel[]>("/fleet/channels")).map(({ Name }) => Name);
    if (names.length === 0) {
      throw new FleetError("not-found", "there is no channel: add one with fleet notify add");
    }
    let code = 0;
    for (const name of names) {
      const { ID } = await client.post<{ ID: string }>(`/fleet/channels/${segment(name)}/test`);
      code = Math.max(code, await reportDelivery(context, ID));
    }
    return code;
  },
});
