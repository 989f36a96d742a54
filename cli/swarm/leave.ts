import { confirm } from "../confirm.ts";
import { defineVerb } from "../verb.ts";
import { ownDataLines } from "./own_data.ts";

export const verb = defineVerb({
  define: (command) =>
    command.flag("-f, --force", "Leave even if this node is a manager, or has data")
      .flag("-y, --yes", "Do not ask if the node has data")
      .examples("fleet leave", "fleet leave --force"),
  async run(context, _args, { force, yes }) {
    const { client, env, print, warn } = context;
    const lines = await ownDataLines(context);
    for (const line of lines) warn(line);
    if (lines.length > 0) await confirm(env, "Leave without moving the data?", yes || force);
    const left = await client.post<{ Warnings?: string[] } | undefined>("/swarm/leave", {
      query: { force: force ? true : undefined },
    });
    print("Node left the swarm.");
    for (const warning of left?.Warnings ?? []) warn(`Warning: ${warning}`);
  },
});
