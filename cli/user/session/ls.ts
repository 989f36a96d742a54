import { addFormatFlags } from "../../list_flags.ts";
import { type ListShape, renderList } from "../../render/list.ts";
import { ago } from "../../render/text.ts";
import { defineVerb } from "../../verb.ts";
import { usersNamed } from "../shared.ts";
import { show } from "../../show.ts";

const SHAPE: ListShape = {
  headers: { User: "USER", From: "FROM", CreatedAt: "LOGGED IN", ID: "ID" },
  columns: ["User", "From", "CreatedAt"],
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command.argument("[person...]", "Names (default all)"))
      .examples("fleet user session ls", "fleet user session ls ann"),
  async run(context, names, flags) {
    const users = await usersNamed(context, names);
    const rows = users.flatMap(({ Name: User, Sessions }) =>
      Sessions.map(({ ID, From = "", CreatedAt }) => ({
        ID,
        User,
        From,
        CreatedAt: ago(CreatedAt, context.env.now()),
      }))
    );
    show(context.env, renderList(SHAPE, rows, flags));
  },
});
