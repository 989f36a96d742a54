import { humanDuration } from "@/src/base/duration.ts";
import { addFormatFlags } from "../../list_flags.ts";
import { type ListShape, renderList } from "../../render/list.ts";
import { ago } from "../../render/text.ts";
import { defineVerb } from "../../verb.ts";
import { usersNamed } from "../shared.ts";
import { show } from "../../show.ts";

const SHAPE: ListShape = {
  headers: {
    User: "USER",
    Name: "TOKEN",
    Expires: "EXPIRES",
    Used: "LAST USED",
    CreatedAt: "CREATED",
    ID: "ID",
  },
  columns: ["User", "Name", "Expires", "Used", "CreatedAt"],
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command.argument("[person...]", "Names (default all)"))
      .examples("fleet user token ls", "fleet user token ls ann"),
  async run(context, names, flags) {
    const now = context.env.now();
    const users = await usersNamed(context, names);
    const rows = users.flatMap(({ Name: User, Tokens }) =>
      Tokens.map(({ ID, Name, CreatedAt, ExpiresAt, UsedOn }) => {
        const left = Date.parse(ExpiresAt) - now;
        return {
          ID,
          User,
          Name,
          Expires: left <= 0 ? "expired" : `in ${humanDuration(left).toLowerCase()}`,
          Used: UsedOn ?? "never",
          CreatedAt: ago(CreatedAt, now),
        };
      })
    );
    show(context.env, renderList(SHAPE, rows, flags));
  },
});
