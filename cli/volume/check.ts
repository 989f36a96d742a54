import type { Snapshot } from "../../src/features/volumes/model/snapshot.ts";
import { segment } from "../../src/client/query.ts";
import { bytesText, timeText } from "../render/text.ts";
import { warnOfFailure } from "../several.ts";
import { defineVerb } from "../verb.ts";
import { addJsonFlag, printJson } from "../json_flag.ts";
import { followJob } from "../jobs/follow.ts";
import { volumeJob } from "../jobs/data_jobs.ts";

export const verb = defineVerb({
  define: (command) =>
    addJsonFlag(command).argument("<volume...>", "Names of volumes")
      .value("--snapshot <id>", "One of fleet volume snapshots (default the newest)")
      .addHelpText(
        "after",
        "\nReads every file of the backup from the repository and compares it with its checksums. Nothing is restored.",
      )
      .examples("fleet volume check db_data"),
  async run(context, args, { snapshot, format }) {
    const { client, print } = context;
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
