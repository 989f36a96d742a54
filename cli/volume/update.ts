import { NS_PER_MS } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { segment } from "@/src/client/query.ts";
import { forEachReference } from "../several.ts";
import { parseNonNegativeDuration, parseUint } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { addBackupFlags, backupPlan, tellKeepRules } from "./backup_flags.ts";
import { tellNextRun } from "../next_run.ts";

export const verb = defineVerb({
  define: (command) =>
    addBackupFlags(
      command.argument("<volume...>", "Names of volumes")
        .value("--copies <uint>", "Nodes with the data: 2 keeps one copy, 1 keeps none", parseUint)
        .value(
          "--every <duration>",
          "Time between copies, at least 10s (default 5m)",
          parseNonNegativeDuration,
        )
        .value(
          "--failover <duration>",
          "Fail over to the copy when the node has been lost for this long (default 10m, at least 30s; needs 3 nodes); 0 waits for use-copy",
          parseNonNegativeDuration,
        ),
    )
      .addHelpText(
        "after",
        "\nContainers are frozen while the last changes are copied, usually for less than a second. So a copy is as\n" +
          "good as a disk after a power cut, which databases survive. What was written after it is lost in a failover.",
      )
      .examples(
        "fleet volume update --copies 2 --every 5m db_data",
        "fleet volume update --copies 1 db_data",
        "fleet volume update --backup '0 3 * * *' --keep-daily 7 --keep-weekly 5 db_data",
      ),
  run(context, args, flags) {
    const { copies, every, failover } = flags;
    const plan = backupPlan(flags);
    const isAboutCopies = [copies, every, failover].some((flag) => flag !== undefined);
    if (!isAboutCopies && !plan) {
      throw new FleetError(
        "invalid",
        "nothing to change: name --copies, --every, --failover, or a flag for backups",
      );
    }
    const body = {
      ...(copies === undefined ? {} : { Copies: copies }),
      ...(every === undefined ? {} : { EveryMs: every / NS_PER_MS }),
      ...(failover === undefined ? {} : { TakeOverMs: failover / NS_PER_MS }),
    };
    return forEachReference(
      context,
      args,
      async (name) => {
        const path = `/fleet/volumes/${segment(name)}`;
        if (isAboutCopies) await context.client.post(`${path}/update`, { body });
        if (plan) {
          await context.client.post(`${path}/plan-backups`, { body: plan });
          const { BackupPlan } = await context.client.get<Volume>(path);
          tellNextRun(context, `backup of ${name}`, BackupPlan);
          tellKeepRules(context, BackupPlan);
        }
        if (!isAboutCopies) return;
        const { TakeOverNotes = [], With = [] } = await context.client.get<
          { TakeOverNotes?: string[]; With?: string[] }
        >(path);
        if (With.length > 0 && copies !== 1) {
          context.warn(`${name} is copied together with ${With.map(dataTitle).join(", ")}`);
        }
        for (const note of TakeOverNotes) context.warn(`WARNING: ${name}: ${note}`);
      },
    );
  },
});
