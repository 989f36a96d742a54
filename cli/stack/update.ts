import { FleetError, withCause } from "@/src/base/errors.ts";
import { humanDuration, NS_PER_MS, parseDuration } from "@/src/base/duration.ts";
import { printable, printableLine } from "@/src/base/printable.ts";
import { stackDetails, stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import {
  DEFAULT_MIN_AGE_MS,
  type UpdateAnswer,
  type UpdateStatus,
} from "@/src/features/updates/job/model/update.ts";
import {
  logLines,
  newFilesText,
  resultText,
  stepText,
} from "@/src/features/updates/job/model/update_texts.ts";
import type { ServiceUpdates } from "@/src/features/updates/newer_images/model/outdated.ts";
import { minuteText } from "@/src/model/meta.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { showUpdate } from "./follow_update.ts";
import { checked, checkStack, warnOfUnchecked } from "./outdated.ts";
import { tellNextRun } from "../next_run.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { ConnectError } from "@/src/client/client.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { folderApp } from "../everyday/folder_app.ts";
import { EXIT } from "../exit_codes.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { naturalCompare } from "../render/natural_sort.ts";
import { warnOfFailure } from "../several.ts";

const define = (command: FleetCommand) =>
  command.argument("[stack...]", "Names (default this folder's app)")
    .flag("--all", "All stacks that run now, one after the other")
    .flag("--always-safe", "Setting: every deployment is a safe update; =false ends that")
    .flag("-d, --detach", "Do not wait for the result")
    .flag("--dry-run", "Only show the plan")
    .list("--exclude <data>", "Setting: leave this volume or folder out of checkpoints")
    .list("--include <data>", "Setting: undo --exclude")
    .flag("--major", "Also take images of a new major version")
    .value(
      "--min-age <duration>",
      "Setting: --schedule takes only images that fleet has known this long (default 72h)",
      parseDuration,
    )
    .flag("-q, --quiet", "Print problems only")
    .value("--schedule <cron>", "Setting: update without a person at these times, or never")
    .flag("--status", "Show the settings, the checkpoint and the last result")
    .value("--time-zone <name>", "Setting: time zone of --schedule (default UTC)")
    .value(
      "--timeout <duration>",
      "Time for the new version to start (default 10m)",
      parseDuration,
    )
    .flag("-y, --yes", "Has no effect: the command asks nothing")
    .addHelpText(
      "after",
      "\nTakes the newer images of the same tags. The app is closed to visitors until the new version\n" +
        "works; otherwise the old version and its data come back. With a setting, nothing is updated\n" +
        "now. For a new tag, change the file and run fleet up --safe.\n" +
        "If one of several stacks fails, the others are still updated, and the exit code is not 0.",
    )
    .examples(
      "fleet stack update shop",
      "fleet stack update --all",
      "fleet stack update --exclude ./photos shop",
      "fleet stack update --schedule '0 4 * * 0' --time-zone Europe/Berlin shop",
    );

type Flags = FlagsOf<typeof define>;

export const verb = defineVerb({
  define,
  async run(context, names, flags) {
    if (flags.all && names.length > 0) {
      throw new FleetError("invalid", "name stacks, or add --all without names");
    }
    const isSeveral = flags.all || names.length > 1;
    if (isSeveral && (flags.exclude || flags.include)) {
      throw new FleetError("invalid", "name one stack for --exclude or --include");
    }
    if (isSeveral) {
      return await updateEach(context, flags.all ? await runningStacks(context) : names, flags);
    }
    const stack = names[0] ?? await folderApp(context, "name stacks or add --all");
    return await update(context, stack, flags);
  },
});

/** @throws FleetError not-found */
async function runningStacks({ client }: VerbContext): Promise<string[]> {
  const services = await client.get<ApiService[]>("/services");
  const stacks = services.flatMap(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? []);
  if (stacks.length > 0) return stacks.sort(naturalCompare);
  throw new FleetError("not-found", "no stack runs: deploy one with fleet up");
}

/** Updates one stack after the other, also after a failure. Returns the highest exit code. */
async function updateEach(
  context: VerbContext,
  stacks: readonly string[],
  flags: Flags,
): Promise<number> {
  const failed: string[] = [];
  let worst: number = EXIT.ok;
  const distinct = [...new Set(stacks)];
  for (const stack of distinct) {
    if (!flags.quiet) context.print(`== ${stack}`);
    // The next update starts only after this one, so only the last can go to the background.
    const detach = flags.detach === true && stack === distinct.at(-1);
    const code = await update(context, stack, { ...flags, detach }).catch((error) => {
      if (error instanceof ConnectError) throw error;
      warnOfFailure(context, error);
      // The person has answered "no" for this stack.
      const isDeclined = error instanceof FleetError && error.kind === "canceled";
      return isDeclined ? EXIT.ok : EXIT.failed;
    }) ?? EXIT.ok;
    if (code !== EXIT.ok) failed.push(stack);
    worst = Math.max(worst, code);
  }
  if (failed.length > 0) context.warn(`Failed for ${failed.join(", ")}: see above.`);
  return worst;
}

/** Saves the settings among the flags. Without any, it updates the stack or shows its status. */
async function update(
  context: VerbContext,
  stack: string,
  flags: Flags,
): Promise<number | void> {
  const { client, print, warn } = context;
  const { alwaysSafe, exclude = [], include = [], minAge, schedule, timeZone } = flags;
  const settings = {
    ...(alwaysSafe !== undefined && { Always: alwaysSafe }),
    ...(exclude.length > 0 && { Exclude: exclude }),
    ...(include.length > 0 && { Include: include }),
    ...(minAge !== undefined && { MinAgeMs: Math.round(minAge / NS_PER_MS) }),
    ...(schedule !== undefined && { Schedule: schedule === "never" ? "" : schedule }),
    ...(timeZone !== undefined && { Zone: timeZone }),
  };
  const path = `${stackPath(stack)}/update`;
  const isSetting = Object.keys(settings).length > 0;
  if (isSetting && flags.dryRun) throw new FleetError("invalid", "a setting has no --dry-run");
  await stackDetails(client, stack);
  if (isSetting) await client.post(`${path}/settings`, { body: settings });
  if (isSetting || flags.status) {
    const status = await fetchStatus(context, stack);
    printStatus(context, status);
    if (schedule || timeZone) tellNextRun(context, `update of ${stack}`, status?.Settings);
    return;
  }
  await checkStack(context, stack);
  const found = await checked(context, [stack], true, { OnlyDigests: true });
  warnOfUnchecked(context, found);
  const body = {
    Major: flags.major === true,
    ...(flags.timeout && { TimeoutMs: Math.ceil(flags.timeout / NS_PER_MS) }),
  };
  const plan = await client.post<UpdateAnswer>(path, { body: { ...body, DryRun: true } });
  const say = flags.quiet ? () => {} : print;
  for (const line of plan.Lines) say(printableLine(line));
  for (const line of plan.Warnings) warn(printableLine(line));
  if (!plan.Changes) return say(nothingToTake(stack, found));
  if (flags.dryRun) return;
  const { ID } = await client.post<UpdateAnswer>(path, { body });
  return ID === undefined
    ? say(`${stack} was updated meanwhile.`)
    : await showUpdate(context, stack, ID, flags);
}

/** @throws FleetError unavailable if a registry has not answered */
function nothingToTake(stack: string, found: readonly ServiceUpdates[]): string {
  const unchecked = found.filter(({ Unchecked }) => Unchecked).map(({ Service }) => Service);
  if (unchecked.length > 0) {
    throw new FleetError(
      "unavailable",
      `${stack} was not updated, because fleet could not check ${
        unchecked.join(", ")
      } for a newer image: mend the cause above, or wait if it can pass`,
    );
  }
  const count = found.filter(({ Skipped }) => !Skipped).length;
  if (count === 0) return `No image of ${stack} was checked.`;
  return `${stack} has no newer image to take${
    count < found.length ? ", of those that were checked" : ""
  }.`;
}

/** Undefined for a stack without settings that was never updated. */
async function fetchStatus(context: VerbContext, stack: string): Promise<UpdateStatus | undefined> {
  const all = await context.client.get<UpdateStatus[]>("/fleet/updates");
  const found = all.find(({ Stack }) => Stack === stack);
  if (!found) await checkStack(context, stack);
  return found;
}

function printStatus(context: VerbContext, status: UpdateStatus | undefined): void {
  const { Settings = {}, Job, Checkpoint, Last } = status ?? {};
  const { Always, Exclude, Schedule, Zone = "UTC", MinAgeMs = DEFAULT_MIN_AGE_MS } = Settings;
  const age = humanDuration(MinAgeMs).toLowerCase();
  const rows = {
    "Now": Job && (Job.Problem ? withCause("the way back waits", Job.Problem) : stepText(Job)),
    "Safe updates": Always ? "every deployment" : "fleet stack update and fleet up --safe",
    "Schedule": Schedule
      ? `${Schedule} (${Zone}), for images that fleet has known for ${age}`
      : "none",
    "Left out": Exclude?.join(", "),
    "Checkpoint": Checkpoint?.StoppedAt &&
      `of ${minuteText(Checkpoint.StoppedAt)}, kept until ${minuteText(Checkpoint.Until)}`,
    "Last update": Last && `${minuteText(Last.At)}: ${resultText(Last)}`,
    "New files": Last && newFilesText(Last),
  };
  for (const [name, text] of Object.entries(rows)) {
    if (text) context.print(`${`${name}:`.padEnd(14)}${printableLine(text)}`);
  }
  for (const [index, line] of (Last ? logLines(Last) : []).entries()) {
    context.print(`${(index === 0 ? "Its log:" : "").padEnd(14)}${printable(line)}`);
  }
}
