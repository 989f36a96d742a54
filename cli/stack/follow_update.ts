/** Prints the steps and the result of a safe update. */
import { withCause } from "@/src/base/errors.ts";
import { printable, printableLine } from "@/src/base/printable.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import { updateSource } from "@/src/features/updates/job/update_source.client.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { findingText, withResult } from "@/src/features/stacks/records/model/finding.ts";
import {
  KEPT_DAYS,
  type UpdateResult,
  type UpdateStatus,
} from "@/src/features/updates/job/model/update.ts";
import {
  logLines,
  newFilesText,
  resultText,
  stepText,
} from "@/src/features/updates/job/model/update_texts.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { filtersText, segment } from "@/src/client/query.ts";
import type { Served } from "@/src/features/domains/model/served.ts";
import { stackFilter } from "@/src/features/stacks/records/stack_filter.client.ts";
import { AGAIN, poll } from "../poll.ts";
import { offer } from "../confirm.ts";
import { EXIT } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { followDeployment } from "./follow.ts";
import { type Followed, followJob, followRestores, onChange } from "../jobs/follow.ts";
import { type JobName, jobTitle } from "@/src/model/job.ts";

/** The time for the proxies to reload, once an update has opened the app. */
const OPENING_MS = 10_000;
const OPENING_POLL_MS = 100;

export const SAFE = [
  "--safe",
  "Make a checkpoint of the data first, and go back to it if the new version fails (default the stack's setting)",
] as const;

const newImagesText = (names: readonly string[]): string =>
  `${names.join(", ")} ${
    names.length === 1 ? "gets" : "get"
  } another image, which may change the data`;

/** Asks whether a deployment that gives these services other images is a safe update. */
export function offerSafe({ env, warn }: VerbContext, names: readonly string[]): Promise<boolean> {
  warn(
    `${
      newImagesText(names)
    }. A safe update (--safe) makes a checkpoint first, closes the app for a trial, and goes back if that fails.`,
  );
  return offer(env, "Make it a safe update?");
}

/** For a deployment that could not ask. */
export const unsafeNote = (names: readonly string[]): string =>
  `${newImagesText(names)}; with --safe, fleet could go back to a checkpoint.`;

interface Flags {
  readonly quiet?: boolean | undefined;
  readonly detach?: boolean | undefined;
}

function updateJob(
  { client, print, warn }: VerbContext,
  job: JobName & { readonly Stack: string },
  id: string,
  { quiet }: Flags,
): Followed<UpdateResult> {
  const [step, problem] = [onChange(quiet ? () => {} : print), onChange(warn)];
  const source = updateSource(
    client,
    { stack: job.Stack, id },
    (now) =>
      now.Problem
        ? problem(printableLine(withCause("The way back waits", now.Problem)))
        : step(stepText(now)),
  );
  return { ...source, title: jobTitle(job), jobs: () => [job] };
}

/** Returns the exit code. */
export async function showUpdate(
  context: VerbContext,
  Stack: string,
  id: string,
  flags: Flags,
): Promise<number> {
  if (flags.detach) {
    if (!flags.quiet) {
      context.print(`The update continues in the background: fleet stack update --status ${Stack}`);
    }
    return EXIT.ok;
  }
  const job = updateJob(context, { Kind: "update", Stack }, id, flags);
  const result = await followJob(context, job);
  return await showResult(context, Stack, result, flags);
}

/** Brings a checkpoint back. `start` returns the job's id. Returns the exit code. */
export async function showRollback(
  context: VerbContext,
  Stack: string,
  start: () => Promise<string>,
  flags: Flags,
): Promise<number> {
  if (flags.detach) return await showUpdate(context, Stack, await start(), flags);
  const result = await followRestores(context, async ({ add }) => {
    const job = updateJob(context, { Kind: "rollback", Stack }, await start(), flags);
    return await add(job, `${stackPath(Stack)}/cancel`)();
  });
  return await showResult(context, Stack, result, flags);
}

async function showResult(
  context: VerbContext,
  stack: string,
  first: UpdateResult,
  { quiet }: Flags,
): Promise<number> {
  const { warn } = context;
  const { result, code } = await withWayBack(context, stack, first);
  if (result.HadData) await untilOpen(context, stack);
  const print = quiet ? () => {} : context.print;
  const { Outcome, HadData, Findings, IsPartial } = result;
  const isGood = Outcome === "updated" || Outcome === "rolled-back";
  (isGood && !IsPartial ? print : warn)(printableLine(`${stack}: ${resultText(result)}`));
  for (const one of isGood ? withResult(Findings, "works") : []) {
    print(printableLine(`  ${findingText(one)}`));
  }
  for (const line of logLines(result)) warn(printable(`    | ${line}`));
  if (Outcome === "updated" && HadData) {
    print(
      `For ${KEPT_DAYS} days, this brings back the version and ${
        result.Uncovered?.length ? "the other " : ""
      }data before: fleet stack rollback --data ${stack}`,
    );
  }
  if (result.NewFiles?.length) warn(printableLine(`New files: ${newFilesText(result)}`));
  if (Outcome === "undone" && HadData) {
    warn("fleet volume ls shows what is set aside of the failed version's data");
  }
  if (!isGood) return EXIT.notConverged;
  return IsPartial && code === EXIT.ok ? EXIT.failed : code;
}

/** Waits for the old version, so that the result can say whether it is back. */
async function withWayBack(
  context: VerbContext,
  stack: string,
  result: UpdateResult,
): Promise<{ result: UpdateResult; code: number }> {
  const { client } = context;
  if (result.Outcome !== "undone" && result.Outcome !== "rolled-back") {
    return { result, code: EXIT.ok };
  }
  const path = `${stackPath(stack)}/deployments/${result.StackVersion}`;
  const back = await client.get<Deployment>(path).catch(() => undefined);
  const code = back ? await followDeployment(context, back, { quiet: true }) : EXIT.ok;
  if (!result.NotBack) return { result, code };
  const all = await client.get<UpdateStatus[]>("/fleet/updates").catch(() => []);
  return { result: all.find(({ Last }) => Last?.ID === result.ID)?.Last ?? result, code };
}

/** Waits until the nodes lead the app's ports and domains to it again. A failure ends the wait. */
async function untilOpen({ client, env }: VerbContext, stack: string): Promise<void> {
  const untilMs = env.now() + OPENING_MS;
  const query = { filters: filtersText([], stackFilter(stack)) };
  const services = await client.get<ApiService[]>("/services", { query }).catch(() => []);
  await Promise.allSettled(
    services.map(({ ID }) =>
      poll(env, { everyMs: OPENING_POLL_MS }, async () => {
        const { Domains } = await client.get<Served>(`/fleet/services/${segment(ID)}/served`);
        return Domains.some(({ IsNew }) => IsNew) && env.now() < untilMs ? AGAIN : undefined;
      })
    ),
  );
}
