import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { defineVerb } from "../verb.ts";
import { listFloating, namesOf } from "./listed.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: { Address: "ADDRESS", Holder: "HELD BY", Standby: "STANDBY", Problem: "PROBLEM" },
  id: "Address",
};

export const verb = defineVerb({
  define: (command) => addFormatFlags(command).examples("fleet floating ls"),
  async run({ client, env }, _args, flags) {
    const rows = (await listFloating(client)).map((
      { Address, Holders, Standby, Problem = "" },
    ) => ({ Address, Holder: namesOf(Holders), Standby: namesOf(Standby), Problem }));
    show(env, renderList(SHAPE, rows, flags));
  },
});
