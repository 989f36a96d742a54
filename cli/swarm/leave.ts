import { confirmOnTerminal } from "../confirm.ts";
import { defineVerb } from "../verb.ts";
import { ownDataLines } from "./own_data.ts";

export const verb = defineVerb({
  define: (command) =>
    command.flag("-f, --force", "Leave even if this node is a manager")
      .flag("-y, --yes", "Do not ask for confirmation")
      .examples("fleet leave", "fleet leave --force"),
  async run(context, _args, { force, yes }) {
    const { client, env, print, warn } = context;
    const lines = await ownDataLines(context);
    for (const line of lines) warn(line);
    if (force) {
      const question =
        "Force this node to leave? Cluster state that only this node has is lost, and its tasks stop.";
      await confirmOnTerminal(env, question, yes);
    } else if (lines.length > 0) {
      await confirmOnTerminal(env, "Leave without moving the data?", yes);
    }
    const left = await client.post<{ Warnings?: string[] } | undefined>("/swarm/leave", {
      query: { force: force ? true : undefined },
    });
    print("Node left the swarm.");
    for (const warning of left?.Warnings ?? []) warn(`Warning: ${warning}`);
  },
});
