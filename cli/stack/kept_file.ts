import { parseDuration } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { originText } from "@/src/features/stacks/images/model/image_behind.ts";
import { confirm } from "../confirm.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { segment } from "@/src/client/query.ts";
import type { VerbContext } from "../verb.ts";
import { warningOnce } from "../warning_once.ts";
import type {
  StackDetails,
  StackVersion,
} from "@/src/features/stacks/overview/listed_stack.model.ts";
import { followDeployment } from "./follow.ts";
import { ACCEPT_DATA, DeploySender, START_EMPTY } from "./deploy_sender.ts";
import { SAFE, showUpdate } from "./follow_update.ts";
import { SHOW_VALUES } from "./compose_flags.ts";

export type KeptFlags = FlagsOf<typeof addKeptFlags>;

export function addKeptFlags<F>(command: FleetCommand<F>) {
  return command
    .flag("-d, --detach", "Do not wait for the services to converge")
    .flag("--prune", "Remove services that are no longer in the file")
    .flag("-q, --quiet", "Print problems only")
    .flag(...SAFE)
    .flag(...SHOW_VALUES)
    .list(...START_EMPTY)
    .list(...ACCEPT_DATA)
    .value("--timeout <duration>", "Time to wait for the services (default 10m)", parseDuration)
    .flag("-y, --yes", "Do not ask for confirmation");
}

/** Lists the deployments of a stack, newest first, with the aborted ones. */
export function keptVersions({ client }: VerbContext, stack: string): Promise<StackVersion[]> {
  return client.get(`/fleet/stacks/${segment(stack)}/versions`, { query: { all: true } });
}

/** Fetches the text of a stored compose file. @throws ApiError if there is none */
export async function keptFile(
  { client }: VerbContext,
  stack: string,
  version: number | "latest",
): Promise<string> {
  const path = `/fleet/stacks/${segment(stack)}/versions/${version}`;
  return (await client.get<{ File: string }>(path)).File;
}

/**
 * Shows the changes that deploying the compose file `text` would make, asks for confirmation, and
 * then has the managers deploy the file. Waits for the services unless `--detach` is given.
 * The version `from` gives the data of configs and the digests of images.
 */
export async function deployKept(
  given: VerbContext,
  stack: string,
  text: string,
  flags: KeptFlags,
  details: StackDetails,
  from?: number,
): Promise<number | void> {
  const context = warningOnce(given);
  const { env, print, warn } = context;
  const body = {
    // Somebody may deploy while the editor or the question is open.
    After: details.Versions[0]?.Version ?? 0,
    File: text,
    Prune: flags.prune === true,
    ...(from ? { From: from } : { FromEditor: true }),
    ...(flags.showValues && { ShowValues: true }),
    ...(flags.timeout && { TimeoutMs: Math.ceil(flags.timeout / 1e6) }),
  };
  const sender = new DeploySender(context, stack, flags);
  const plan = await sender.send({ ...body, DryRun: true }, { offersSafe: true });
  for (const warning of plan.Warnings) warn(warning);
  if (!flags.quiet) { for (const line of plan.Plan.Lines) print(line); }
  const origin = originText(details);
  if (origin && !flags.quiet) print(printableLine(origin));
  await confirm(env, `Deploy ${stack}?`, flags.yes);
  const { Version, Warnings, Deployment, Update, Unconfirmed } = await sender.sendAnswered(body);
  for (const warning of Warnings) warn(warning);
  if (Update !== undefined) return await showUpdate(context, stack, Update, flags);
  if (Unconfirmed) {
    throw new FleetError("conflict", `version ${Version} is deployed, but ${Unconfirmed}`);
  }
  if (!flags.quiet) print(`Deployed ${stack}, version ${Version}`);
  if (!flags.detach) return await followDeployment(context, Deployment!, flags);
}
