import { lossNote } from "@/src/features/backups/records/model/losses.ts";
import type { StackBackup } from "@/src/features/backups/records/model/stack_backup.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago, timeText } from "../render/text.ts";
import { gapWarnings, withNotes } from "../volume/backup_gaps.ts";
import { warnOfGrowth } from "../volume/backup_flags.ts";
import { defineVerb } from "../verb.ts";
import { listTypedFiles } from "./backup_files.ts";
import { planText } from "./backup.ts";
import { dataStatus, stackPath } from "./follow_data.ts";
import { checkedText } from "../volume/repository_check.ts";
import { lacksText } from "@/src/features/backups/records/model/project_folder.ts";
import { show } from "../show.ts";

const SHAPE: ListShape = {
  headers: {
    ID: "BACKUP",
    Stack: "STACK",
    Time: "TIME",
    Age: "AGE",
    Version: "VERSION",
    Nodes: "NODES",
    Data: "DATA",
    Checked: "CHECKED",
    Note: "NOTE",
  },
  id: "ID",
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(
      command.argument("[stack]", "Name (default all; with --files, the project in this folder)")
        .argument("[path]", "With --files: a file or folder; * in its last name filters")
        .flag("--files", "List the files in a backup")
        .value("--backup <id>", "With --files: this backup (default the newest with the path)"),
    )
      .addHelpText(
        "after",
        "\nA path is written as in the project (./data), with a volume's name\n" +
          "(uploads/2026), or as in a container (/var/www, web:/var/www).\n" +
          "For a file or a pattern, the list also has the versions in older backups.\n" +
          "fleet stack restore --path brings a file or folder back.",
      )
      .examples(
        "fleet stack backups",
        "fleet stack backups shop",
        "fleet stack backups --files shop",
        "fleet stack backups --files shop ./data/invoices",
        "fleet stack backups --files ./data/invoices/42.pdf",
        "fleet stack backups --files shop '/var/www/uploads/*.pdf'",
      ),
  async run(context, [stack, path], flags) {
    if (flags.files || path !== undefined || flags.backup !== undefined) {
      return await listTypedFiles(context, { stack, path }, flags);
    }
    const { client, env, warn } = context;
    const found = await client.get<StackBackup[]>(
      stack === undefined ? "/fleet/repository/stacks" : `${stackPath(stack)}/backups`,
    );
    const rows = found.map(({ ID, Stack, Time, Version = "", Nodes, Names, Foreign, ...rest }) => ({
      ...{ ID, Stack, Time: timeText(Time), Age: ago(Time, env.now()), Version: String(Version) },
      Nodes: Nodes.join(", ") + (Foreign ? " (another cluster)" : ""),
      Data: Names.join(", "),
      Checked: checkedText(rest, env.now()),
      Note: lossNote(rest),
    }));
    show(env, renderList(withNotes(SHAPE, rows), rows, flags));
    if (stack === undefined || flags.quiet || flags.format !== undefined) return;
    const status = await dataStatus(context, stack);
    if (rows.length + status.Data.length === 0 && status.Problem === undefined) {
      return warn(`${stack} has no backups, and no data to back up: see fleet stack ls`);
    }
    warn(planText(status));
    warnOfGrowth(context, status.Plan);
    if (status.GoodBackup?.Lacks) warn(`Not in the backup: ${lacksText(status.GoodBackup.Lacks)}`);
    for (const text of gapWarnings(status.GoodBackup ?? status.LastBackup ?? {})) warn(text);
    if (status.Problem !== undefined) warn(`warning: ${status.Problem}`);
  },
});
