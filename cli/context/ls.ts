import { DEFAULT_HOST } from "@/src/client/client.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { defineVerb } from "../verb.ts";
import { DEFAULT_CONTEXT, readContexts } from "./store.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: { Name: "NAME", Description: "DESCRIPTION", Host: "HOST", Current: "CURRENT" },
  columns: ["Name", "Description", "Host"],
  id: "Name",
};

export const verb = defineVerb({
  define: (command) =>
    command.value("--format <string>", "table, 'table TEMPLATE', json, yaml, or a Go template")
      .flag("-q, --quiet", "Print names only")
      .examples("fleet context ls"),
  async run({ env }, _args, flags) {
    const { current: saved, contexts } = await readContexts(env);
    const current = env.variable("FLEET_CONTEXT") || saved;
    const here = { host: DEFAULT_HOST, description: "This machine's agent" };
    const all = Object.entries({ [DEFAULT_CONTEXT]: here, ...contexts });
    const mark = (name: string) => name === current && !flags.quiet && !flags.format ? " *" : "";
    const rows = all.sort(([a], [b]) => a < b ? -1 : 1).map(([name, context]) => ({
      Name: `${name}${mark(name)}`,
      Description: context.description ?? "",
      Host: context.host,
      Current: String(name === current),
    }));
    show(env, renderList(SHAPE, rows, flags));
  },
});
