import { defineVerb } from "../verb.ts";
import { runCheck, warnOfDamage } from "./repository_check.ts";

export const verb = defineVerb({
  define: (command) =>
    command.flag("--forget", "Also remove the backups that are listed as damaged, if they stay so")
      .addHelpText(
        "after",
        "\nTakes lost and damaged files out of the backup repository, so that the next backup stores their data again.\n" +
          "That can make earlier backups whole, too. The repair reads all data, unless fleet volume check has a --daily-limit.",
      )
      .examples("fleet volume repair", "fleet volume repair --forget"),
  async run(context, _, { forget: Forget = false }) {
    const { Damage } = await runCheck(context, "repair", { Forget }) ?? {};
    if (!Damage) return context.print("The repository and all its backups are whole");
    if (Damage.IsRepaired) context.print("Repaired the repository");
    warnOfDamage(context, Damage);
    return Damage.IsRepaired ? 0 : 1;
  },
});
