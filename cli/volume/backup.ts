import { nodeReference } from "@/src/client/nodes.ts";
import { segment } from "@/src/client/query.ts";
import type { BackupGaps } from "@/src/model/data/volume_backup.ts";
import { bytesText } from "../render/text.ts";
import { forEachReference, warnOfFailure } from "../several.ts";
import { checkWhole, gapWarnings } from "./backup_gaps.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { tasksBefore, untilRunningAfterBackup } from "../jobs/running_again.ts";
import { followJob } from "../jobs/follow.ts";
import { volumeJob } from "../jobs/data_jobs.ts";

interface Started {
  readonly ID: string;
  /** All volumes and folders of the backup. */
  readonly Names: readonly string[];
}

export const verb = defineVerb({
  define: (command) =>
    command.argument("<volume...>", "Names of volumes, or paths of folders")
      .value("--node <node>", "The node with the data, if several nodes have data")
      .flag("-d, --detach", "Return at once; the backups continue")
      .flag("--cancel", "Cancel the running backup, restore or check")
      .addHelpText(
        "after",
        "\nA backup has all volumes and folders of the volume's tasks, from one moment.\n" +
          "Most of the data is read while tasks use it. Then their containers are frozen while the last changes are\n" +
          "read, for a few seconds. Labels of a service can name commands that run before and after, or have its tasks\n" +
          "stopped instead. fleet volume update --backup sets a schedule.",
      )
      .examples("fleet volume backup db_data", "fleet volume backup --cancel db_data"),
  async run(context, args, { node, detach, cancel }) {
    const { client, print } = context;
    const path = (name: string) => `/fleet/volumes/${segment(name)}`;
    if (cancel) {
      return await forEachReference(
        context,
        args,
        (name) => client.post(`${path(name)}/cancel-job`),
      );
    }
    const body = node === undefined ? {} : { Node: await nodeReference(client, node) };
    let failures = 0;
    const included = new Set<string>();
    for (const name of args) {
      if (included.has(name)) continue;
      try {
        const before = detach ? [] : await tasksBefore(context);
        const { ID, Names } = await client.post<Started>(`${path(name)}/backup`, { body });
        // The job has a volume with `o=bind` under its folder's name.
        const names = Names.length > 0 && !Names.includes(name)
          ? Names
          : [...new Set([name, ...Names])];
        for (const each of names) included.add(each);
        if (detach) {
          print(names.join("\n"));
          continue;
        }
        const missing = await report(context, ID, names[0]!);
        await untilRunningAfterBackup(context, before, names);
        checkWhole(name, missing);
      } catch (error) {
        warnOfFailure(context, error);
        failures++;
      }
    }
    return failures > 0 ? 1 : 0;
  },
});

/**
 * Waits for the backup of the volume `name`, and prints its result.
 * @returns the parts that the backup lacks
 */
async function report(
  context: VerbContext,
  id: string,
  name: string,
): Promise<BackupGaps["Missing"]> {
  const done = await followJob(context, volumeJob(context, name, id, "backup"));
  const { Snapshot = "", Bytes = 0, Added = 0, PauseMs = 0, Note, Names = [name] } = done;
  context.print(
    `Backed up ${Names.join(", ")} as ${Snapshot}: ${bytesText(Bytes)}, of which ${
      bytesText(Added)
    } were new; pause of ${(PauseMs / 1000).toFixed(1)} s`,
  );
  for (const text of gapWarnings(done)) context.warn(text);
  if (Note !== undefined) context.warn(`warning: ${Note}`);
  return done.Missing;
}
