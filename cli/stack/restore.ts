import { FleetError } from "@/src/base/errors.ts";
import type { StackRestoreAnswer } from "@/src/features/backups/records/model/stack_backup.ts";
import { confirm } from "../confirm.ts";
import { timeText } from "../render/text.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { OVERWRITE, overwriteConsent } from "../volume/overwrite.ts";
import { showPlan, stackPath } from "./follow_data.ts";
import { restorePaths } from "./restore_path.ts";
import { stackHere } from "./typed_path.ts";
import { followRestores } from "../jobs/follow.ts";
import { reportRestore, startStackRestore } from "./restore_job.ts";

interface Flags {
  readonly backup?: string | undefined;
  readonly dryRun?: boolean | undefined;
  readonly detach?: boolean | undefined;
  readonly overwrite?: boolean | undefined;
  readonly yes?: boolean | undefined;
}

export const verb = defineVerb({
  define: (command) =>
    command.argument("[stack]", "Name (with --path: default the project in this folder)")
      .value("--backup <id>", "One of fleet stack backups (default the newest)")
      .list("--path <path>", "Bring back only this file or folder, while the app runs")
      .value("--to <folder>", "With --path: save it in this folder of this machine instead")
      .flag("--dry-run", "Only say what the restore would do")
      .flag("-d, --detach", "Return at once; the restore continues")
      .flag("--cancel", "Cancel the running restore, if it has not begun to replace the data")
      .flag(...OVERWRITE)
      .flag("-y, --yes", "Do not ask")
      .addHelpText(
        "after",
        "\nBrings back the data and the version of a backup. The data arrives while the services run. Then they are\n" +
          "removed, and the services of the backup start with its data. Data that was there before is set aside:\n" +
          "fleet volume ls shows it, fleet volume prune removes it. Ctrl-C cancels the restore.\n" +
          "The project's folder gets its mounted and its missing files back. If a part is not restored, the exit code is 1.\n\n" +
          "One file or folder: --path takes it as in the project (./data/a.pdf), with a\n" +
          "volume's name (uploads/a.pdf), or as in a container (web:/var/www/a.pdf).\n" +
          "It comes from the newest backup that has it. Replaced files are set aside, and\n" +
          "newer files stay. fleet stack backups --files lists the paths.\n" +
          "To restore several, repeat --path.",
      )
      .examples(
        "fleet stack restore shop",
        "fleet stack restore --backup 4f2a91c0 shop",
        "fleet stack restore shop --path ./data/invoices/42.pdf",
        "fleet stack restore --path ./compose.yaml",
        "fleet stack restore shop --path web:/var/www/uploads --to ./recovered",
      ),
  async run(context, [named], flags) {
    const { path: paths = [] } = flags;
    const stack = named ?? (paths.length > 0 ? await stackHere(context) : undefined);
    if (stack === undefined) {
      throw new FleetError("invalid", "name the app: fleet stack restore STACK");
    }
    if (paths.length > 0) {
      if (paths.includes("")) {
        throw new FleetError("invalid", "--path is empty: name a file or folder");
      }
      if (flags.cancel || flags.detach || flags.overwrite) {
        throw new FleetError("invalid", "--path takes none of --cancel, --detach and --overwrite");
      }
      return await restorePaths(context, stack, paths, flags);
    }
    if (flags.to !== undefined) {
      throw new FleetError("invalid", "--to needs --path: see fleet stack backups --files");
    }
    if (!flags.cancel) return await restoreStack(context, stack, flags);
    await context.client.post(`${stackPath(stack)}/cancel-job`);
    context.print(stack);
  },
});

/** Says what the restore does, asks, and waits for the services. Returns the exit code. */
async function restoreStack(
  context: VerbContext,
  stack: string,
  flags: Flags,
): Promise<number> {
  const { client, env, print } = context;
  const ask = (body: object) =>
    client.post<StackRestoreAnswer>(`${stackPath(stack)}/restore`, { body });
  const plan = await ask({ Backup: flags.backup ?? "", DryRun: true });
  const { ID: Backup, Time, Version, Foreign } = plan.Backup;
  const about = [Version ? `version ${Version}` : [], Foreign ? "from another cluster" : []].flat();
  print([`Backup ${Backup} of ${timeText(Time)}`, ...about].join(", "));
  showPlan(context, plan);
  const consent = await overwriteConsent(context, plan, flags);
  if (flags.dryRun) return 0;
  await confirm(env, `Replace the data and the services of ${stack}?`, flags.yes);
  if (flags.detach) return await ask({ Backup, ...consent }).then(() => 0);
  const result = await followRestores(
    context,
    (jobs) => startStackRestore(context, jobs, stack, { Backup, ...consent }),
  );
  return await reportRestore(context, stack, Time, result);
}
