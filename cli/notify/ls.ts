import type { ListedChannel } from "@/src/features/notifications/channel.model.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: {
    Name: "NAME",
    Kind: "KIND",
    State: "STATE",
    SentAt: "LAST MESSAGE",
    Waiting: "WAITING",
    Problem: "PROBLEM",
  },
  id: "Name",
};

export const verb = defineVerb({
  define: (command) => addFormatFlags(command).examples("fleet notify ls"),
  async run({ client, env }, _args, flags) {
    const channels = await client.get<ListedChannel[]>("/fleet/channels");
    const rows = channels.map(({ Name, Kind, State, SentAt, Waiting, Problem = "" }) => ({
      Name,
      Kind,
      State,
      SentAt: SentAt ? ago(SentAt, env.now()) : "",
      Waiting: String(Waiting),
      Problem,
    }));
    show(env, renderList(SHAPE, rows, flags));
  },
});
