import type { Snapshot } from "@/src/features/backups/records/model/snapshot.ts";
import { segment } from "@/src/client/query.ts";
import { bytesText, timeText } from "../render/text.ts";
import { warnOfFailure } from "../several.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import { followJob } from "../jobs/follow.ts";
import { volumeJob } from "../jobs/data_jobs.ts";
import { FleetError } from "@/src/base/errors.ts";
import { parseBytes } from "@/src/base/quantities.ts";
import { runCheck, warnOfDamage } from "./repository_check.ts";

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).argument("[volume...]", "Names of volumes")
      .value("--snapshot <id>", "One of fleet volume snapshots (default the newest)")
      .flag("--all", "Read the whole repository, with the backups of stacks")
      .flag("--cancel", "Cancel that check, or a repair")
      .value(
        "--daily-limit <size>",
        'The most data that automatic checks read in a day (2g; 0 for none; "" for the default, 50g)',
      )
      .addHelpText(
        "after",
        "\nReads every file of the backup from the repository and compares it with its checksums. Nothing is restored.\n" +
          "fleet also checks the repository by itself after backups, and reads a share of its data each day.",
      )
      .examples(
        "fleet volume check db_data",
        "fleet volume check --all",
        "fleet volume check --daily-limit 1g",
      ),
  async run(context, args, { snapshot, format, all, cancel, dailyLimit }) {
    const { client, print } = context;
    const modes = [args.length > 0, all, cancel, dailyLimit !== undefined].filter(Boolean);
    if (modes.length !== 1 || (snapshot !== undefined && args.length === 0)) {
      throw new FleetError(
        "invalid",
        "name volumes, or give one of --all, --cancel and --daily-limit",
      );
    }
    if (cancel) return void await client.post("/fleet/repository/cancel-check");
    if (all) return await checkAll(context, format === "json");
    if (dailyLimit !== undefined) {
      const body = dailyLimit === "" ? {} : { DailyBytes: parseBytes(dailyLimit) };
      await client.post("/fleet/repository/limit-checks", { body });
      return format === "json" ? printJson(context, body) : print("Saved the limit");
    }
    const body = snapshot === undefined ? {} : { Snapshot: snapshot };
    let failures = 0;
    for (const name of new Set(args)) {
      try {
        const { ID, Snapshot } = await client.post<{ ID: string; Snapshot: Snapshot }>(
          `/fleet/volumes/${segment(name)}/check`,
          { body },
        );
        const { Bytes = 0 } = await followJob(context, volumeJob(context, name, ID, "check"));
        if (format === "json") {
          printJson(context, { Volume: name, Snapshot, Bytes });
          continue;
        }
        print(
          `The backup of ${[name, ...Snapshot.With ?? []].join(", ")} of ${
            timeText(Snapshot.Time)
          } is whole: read ${bytesText(Bytes)}`,
        );
      } catch (error) {
        warnOfFailure(context, error);
        failures++;
      }
    }
    return failures > 0 ? 1 : 0;
  },
});

async function checkAll(context: VerbContext, asJson: boolean): Promise<number> {
  const check = await runCheck(context, "check");
  if (asJson) printJson(context, check ?? {});
  else if (check?.Damage) warnOfDamage(context, check.Damage);
  else context.print("Read all data: the repository and all its backups are whole");
  return check?.Damage ? 1 : 0;
}
