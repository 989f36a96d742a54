import { confirm } from "../confirm.ts";
import { segment } from "@/src/client/query.ts";
import { timeText } from "../render/text.ts";
import { tasksBefore, untilRunningAgain } from "../jobs/running_again.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<volume>", "Name of the volume, or path of the folder").flag(
      "-y, --yes",
      "Do not ask",
    )
      .addHelpText(
        "after",
        "\nFor data whose node is lost. Changes that are newer than the copy stay on the lost node, as old data.\n" +
          "The command returns when the services run again.",
      )
      .examples("fleet volume use-copy db_data"),
  async run(context, [name = ""], { yes }) {
    const { client, env, print, warn } = context;
    const path = `/fleet/volumes/${segment(name)}`;
    const inspect = () => client.get<{ ID: string; MayStillRun?: string[] }>(path);
    const before = ((await inspect()).MayStillRun ?? []).map((warning) => `${warning}.\n`).join("");
    await confirm(
      env,
      `${before}Start ${name} from its copy, without newer changes?`,
      yes,
    );
    // Ask again, because the stated time counts from the failover.
    const { ID, MayStillRun: after = [] } = await inspect();
    const tasks = await tasksBefore(context);
    const { At } = await client.post<{ At: string }>(`${path}/use-copy`);
    print(`${name}: tasks start from the copy of ${timeText(At)}`);
    for (const warning of after) warn(`WARNING: ${warning}`);
    return await untilRunningAgain(context, tasks, [ID], "the copy is in place") ? 0 : 1;
  },
});
