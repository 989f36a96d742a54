import { FleetError } from "@/src/base/errors.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { keepText } from "@/src/features/backups/schedules/keep_words.model.ts";
import type { BackupPlan } from "@/src/model/data/volume_backup.ts";
import {
  NEVER,
  type StackDataStatus,
  type StackResult,
} from "@/src/features/backups/records/model/stack_backup.ts";
import { bytesText } from "../render/text.ts";
import { errorLine, forEachReference, warnOfFailure } from "../several.ts";
import { checkNothingLacks, checkWhole, gapWarnings } from "../volume/backup_gaps.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addKeepFlags, backupPlan, tellKeepRules, warnOfGrowth } from "../volume/backup_flags.ts";
import { dataStatus, stackPath } from "./follow_data.ts";
import { tasksBefore, untilRunningAfterBackup } from "../jobs/running_again.ts";
import { followJob } from "../jobs/follow.ts";
import { stackJob } from "../jobs/data_jobs.ts";
import { lacksText } from "@/src/features/backups/records/model/project_folder.ts";
import { tellNextRun } from "../next_run.ts";
import { proveStacks } from "./prove.ts";

export const verb = defineVerb({
  define: (command) =>
    addKeepFlags(
      command.argument("[stack...]", "Names")
        .flag("--all", "All stacks; with --schedule also those that are deployed later")
        .list("--exclude <volume>", "Leave this volume or folder out of this and all later backups")
        .list("--include <volume>", "Take it in again")
        .flag("-d, --detach", "Return at once; the backups continue")
        .flag("--test", "Make no backup: prove that the app starts from its newest one")
        .flag("--cancel", "Cancel the running backup")
        .value(
          "--schedule <cron>",
          'Back up at these times, not now ("0 3 * * *", "@every 6h", never; "" removes it)',
        )
        .value("--time-zone <name>", "Time zone of --schedule (default UTC)"),
    )
      .addHelpText(
        "after",
        "\nA backup has all volumes, folders and mounted project files from one moment, and the version that ran.\n" +
          "Most of the data is read while tasks use it. Then the containers on all nodes are frozen together while\n" +
          "the last changes are read, for a few seconds. The repository is set with fleet volume repository.",
      )
      .examples(
        "fleet stack backup shop",
        "fleet stack backup --test shop",
        "fleet stack backup --exclude media shop",
        "fleet stack backup --all --schedule '0 3 * * *'",
      ),
  async run(context, args, flags) {
    const { client, print } = context;
    const { all, exclude: Exclude = [], include: Include = [], schedule, cancel, detach } = flags;
    const selects = Exclude.length + Include.length > 0;
    if (all ? args.length > 0 : args.length === 0) {
      throw new FleetError("invalid", "name stacks, or add --all without names");
    }
    if ((selects && args.length !== 1) || (cancel && all)) {
      throw new FleetError("invalid", "name one stack for --exclude, --include or --cancel");
    }
    const plan = backupPlan({ ...flags, ...(schedule !== undefined && { backup: schedule }) });
    if (flags.test) {
      if (plan || selects || cancel) {
        throw new FleetError("invalid", "--test goes only with --all and --detach");
      }
      return await proveStacks(context, all ? await stacksWithData(context) : args, !!detach);
    }
    if (cancel) {
      return await forEachReference(
        context,
        args,
        (one) => client.post(`${stackPath(one)}/cancel-job`),
      );
    }
    if (plan && all) {
      await client.post("/fleet/repository/plan-backups", { body: plan });
      print("Saved the plan for all stacks that have no schedule of their own");
      const { CommonPlan } = await client.get<{ CommonPlan?: BackupPlan }>("/fleet/repository");
      tellNextRun(context, "backup", CommonPlan);
      return tellKeepRules(context, CommonPlan);
    }
    for (const stack of plan || selects ? args : []) {
      await client.post(`${stackPath(stack)}/plan-backups`, {
        body: { ...plan, Exclude, Include },
      });
      if (!plan) continue;
      const status = await dataStatus(context, stack);
      print(planText(status));
      tellNextRun(context, `backup of ${stack}`, status.Plan);
      warnOfGrowth(context, status.Plan);
    }
    if (plan) return;
    // A cause such as a missing repository fails every stack with the same words.
    const failures = new Set<string>();
    for (const stack of all ? await stacksWithData(context) : args) {
      try {
        const before = detach ? [] : await tasksBefore(context);
        const { ID } = await client.post<{ ID: string }>(`${stackPath(stack)}/backup`);
        if (detach) {
          print(stack);
          continue;
        }
        const { Names = [], Missing, Lacks = [] } = await report(context, stack, ID);
        await untilRunningAfterBackup(context, before, Names);
        checkWhole(stack, Missing);
        checkNothingLacks(stack, Lacks);
      } catch (error) {
        if (!failures.has(errorLine(error))) warnOfFailure(context, error);
        failures.add(errorLine(error));
      }
    }
    return failures.size > 0 ? 1 : 0;
  },
});

/** `shop is backed up at "0 3 * * *" (UTC), keeps 7 daily, and leaves out shop_media`. */
export function planText({ Name, Plan, IsCommon, Data }: StackDataStatus): string {
  const { Schedule = NEVER, Zone = "UTC", Keep } = Plan ?? {};
  const left = new Set(Data.filter(({ Excluded }) => Excluded).map((one) => one.Name));
  return [
    Schedule === NEVER
      ? `${Name} has no schedule`
      : `${Name} has the ${IsCommon ? "common " : ""}schedule "${Schedule}" (${Zone})`,
    `keeps ${keepText(Keep) || "all backups"}`,
    ...left.size > 0 ? [`leaves out ${[...left].join(", ")}`] : [],
  ].join("; ");
}

async function stacksWithData(context: VerbContext): Promise<string[]> {
  const services = await context.client
    .get<{ Spec: { Labels?: Record<string, string> } }[]>("/services");
  const names = new Set(services.flatMap(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? []));
  const known = await context.client.get<{ Name: string }[]>("/fleet/stacks");
  const all = await Promise.all(
    [...new Set([...names, ...known.map(({ Name }) => Name)])].sort()
      .map((name) => dataStatus(context, name)),
  );
  const found = all
    .filter(({ Name, Data, ProjectFiles }) =>
      Data.some(({ Excluded }) => !Excluded) || (ProjectFiles && names.has(Name))
    )
    .map(({ Name }) => Name);
  if (found.length > 0) return found;
  throw new FleetError("not-found", "no stack has volumes, folders or mounted files");
}

async function report(context: VerbContext, stack: string, id: string): Promise<StackResult> {
  const done = await followJob(context, stackJob(context, stack, id, "backup"));
  const { Backup, StackVersion, Names = [], Uncovered, Note } = done;
  const LeftOut = Uncovered?.flatMap(({ Name, Reason }) => Reason === "excluded" ? Name : []) ??
    done.LeftOut ?? [];
  const { Bytes = 0, Added = 0, PauseMs = 0 } = done;
  context.print(
    `Backed up ${stack}${StackVersion ? `, version ${StackVersion},` : ""} as ${Backup}: ${
      Names.join(", ")
    }; ${bytesText(Bytes)}, of which ${bytesText(Added)} were new; pause of ${
      (PauseMs / 1000).toFixed(1)
    } s`,
  );
  if (LeftOut.length > 0) context.print(`Left out: ${LeftOut.join(", ")}`);
  if (done.Lacks) context.print(`Not in the backup: ${lacksText(done.Lacks)}`);
  for (const text of gapWarnings(done)) context.warn(text);
  if (Note !== undefined) context.warn(`warning: ${Note}`);
  return done;
}
