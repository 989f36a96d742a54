/** The second half of `fleet restore REPOSITORY`: the cluster is back, and its data follows. */
import { kindOf } from "@/src/base/errors.ts";
import type {
  PlannedStackRestore,
  RecoveredProject,
  RecoveryPlan,
} from "@/src/features/backups/recovery/recovery.model.ts";
import { unrestoredText } from "@/src/features/backups/records/model/unrestored.ts";
import type { JobResult } from "@/src/model/data/volume_backup.ts";
import { followRestores, leavable, type Restores } from "../jobs/follow.ts";
import { addStackRestore, restoredText, startStackRestore } from "../stack/restore_job.ts";
import { settledNodes } from "../node/settled.ts";
import { EXIT } from "../exit_codes.ts";
import { errorLine, warnOfFailure } from "../several.ts";
import type { VerbContext } from "../verb.ts";
import { overwriteConsent } from "../volume/overwrite.ts";
import { addRestore, restoreAll, withConsent } from "../volume/restore.ts";
import { printableLine } from "@/src/base/printable.ts";
import type { AppStatus, ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { causeText, hasOutage, headlineOf, stepText } from "@/src/model/app_words.ts";
import { START_MS } from "@/src/model/problem.ts";
import { AGAIN, poll } from "../poll.ts";

const POLL_MS = 500;
/** An outage can end by itself, as when a database begins to answer or a folder has come back. */
const OUTAGE_MS = 60_000;
const MAX_FAILED_POLLS = 20;

type Flags = Parameters<typeof overwriteConsent>[2];

export interface Recovery {
  /** The command that continues the recovery. */
  readonly again: string;
  readonly flags: Flags;
  /** What the saved state has shown to be not as it was. Undefined if an earlier command began. */
  readonly notes?: readonly string[];
}

/** The work of one command so far. */
interface Progress {
  readonly context: VerbContext;
  readonly jobs: Restores;
  readonly flags: Flags;
  readonly notes: Set<string>;
  /** What finished restores have left as it was. */
  readonly unrestored: string[];
}

function noteResult(
  { notes, unrestored }: Progress,
  { Note, Unrestored = [] }: Pick<JobResult, "Note" | "Unrestored">,
): void {
  if (Note) notes.add(Note);
  unrestored.push(...Unrestored);
}

const planNow = ({ client }: VerbContext) => client.get<RecoveryPlan>("/fleet/repository/recovery");

/** Restores the awaited data on the nodes that are there, and names what is left. */
export async function restoreAwaited(context: VerbContext, recovery: Recovery): Promise<number> {
  const { again, flags } = recovery;
  const farewell =
    () => [`The cluster is back. To restore the data that it still awaits: ${again}`];
  // This node needs a moment for its first session.
  const first = await leavable(
    context,
    farewell,
    () => settledNodes({ ...context, warn: () => {} }).then(() => planNow(context)),
  );
  const notes = new Set(recovery.notes);
  const unrestored: string[] = [];
  const failures = await followRestores(
    context,
    (jobs) => runRestores({ context, jobs, flags, notes, unrestored }, first),
  );
  // The data comes first, because it brings the owners of the folders above it.
  const projects = await leavable(context, farewell, () => restoreProjects(context));
  const isIdle = first.Restores.length + first.Stacks.length + first.Running.length === 0;
  const isSettled = first.Lost.length + first.Waiting.length === 0;
  const { Lost, Waiting } = isSettled
    ? first
    : await leavable(context, farewell, () => planNow(context));
  const unwritten = projects.filter(({ HasFailed }) => HasFailed).length;
  const list = (title: string, lines: readonly string[]) =>
    lines.length > 0 && context.print([`\n${title}`, ...lines].join("\n  "));
  list("Not as it was last:", [...notes]);
  list("Not in the backups:", Lost);
  list("Waiting for more machines:", Waiting);
  const { print } = context;
  if (Waiting.length > 0) {
    print(`Join them with the command that "fleet join-token worker" prints, then run: ${again}`);
  }
  if (failures > 0) {
    print(`\nSome data is not restored, and its tasks wait. To try again: ${again}`);
  }
  if (unwritten > 0) print(`\nSome projects lack their files. To try again: ${again}`);
  if (unrestored.length > 0) context.warn(`error: ${unrestoredText(unrestored)}`);
  if (failures + unwritten + unrestored.length + Lost.length + Waiting.length > 0) return 1;
  const isFirst = recovery.notes !== undefined;
  if (notes.size > 0) return await reportApps(context, "\nThe other data is back");
  if (isFirst) return await reportApps(context, "All data is back");
  if (!isIdle) return await reportApps(context, "The awaited data is back");
  print(
    'This cluster awaits no data. To replace it with the state in the repository, run "fleet leave --force" first.',
  );
  return 0;
}

/**
 * Waits for the apps, and returns the exit code.
 * @param done the beginning of the last sentence
 */
async function reportApps(context: VerbContext, done: string): Promise<number> {
  const farewell = () => [`${done}, and the apps go on starting: see "fleet status"`];
  const failing = await leavable(context, farewell, (signal) => untilAppsServe(context, signal));
  if (failing.length === 0) {
    context.print(`${done}, and the apps run. "fleet doctor" shows remaining problems.`);
    return EXIT.ok;
  }
  context.warn(`${done}, but not all apps serve.`);
  for (const line of failing.flatMap(troubleLines)) context.warn(line);
  return EXIT.notConverged;
}

/** Returns how many restores have failed. */
async function runRestores(progress: Progress, first: RecoveryPlan): Promise<number> {
  const { context, jobs } = progress;
  const earlier = first.Running.map(({ ID, Name, Stack }) =>
    Stack === undefined
      ? addRestore(context, jobs, Name, ID)
      : addStackRestore(context, jobs, Stack, ID)
  );
  for (const ended of earlier) {
    await ended().then(
      (result) => noteResult(progress, result),
      (error) => warnOfFailure(context, error),
    );
  }
  const plan = earlier.length > 0 ? await planNow(context) : first;
  const failures = plan.Running.length + await runRound(progress, plan);
  if (failures > 0 || plan.Stacks.length === 0) return failures;
  // Data that a stack's backup lacks comes from older backups, and follows the stack to its node.
  return await runRound(progress, await planNow(context));
}

async function runRound(progress: Progress, plan: RecoveryPlan): Promise<number> {
  const { context, jobs, flags, notes } = progress;
  for (const note of plan.Notes) notes.add(note);
  const warnings = [...plan.Restores, ...plan.Stacks].flatMap(({ Warnings }) => Warnings);
  for (const warning of new Set(warnings).difference(notes)) context.warn(`warning: ${warning}`);
  // The other apps must come back, also if one restore lacks consent.
  const refused = (error: unknown): [] => {
    if (kindOf(error) !== "canceled") context.warn(errorLine(error));
    return [];
  };
  const volumes = [];
  for (const restore of plan.Restores) {
    volumes.push(...await withConsent(context, [restore], flags).catch(refused));
  }
  const stacks = [];
  for (const stack of plan.Stacks) {
    const allowed = overwriteConsent(context, stack, flags).then((consent) => [{ stack, consent }]);
    stacks.push(...await allowed.catch(refused));
  }
  let failures = plan.Restores.length + plan.Stacks.length - volumes.length - stacks.length;
  failures += await restoreAll(context, jobs, volumes, (result) => noteResult(progress, result));
  // One stack follows the other, because their folders can lie inside each other.
  for (const { stack, consent } of stacks) failures += await restoreWhole(progress, stack, consent);
  return failures;
}

/** Restores a stack with the version of its backup. Returns 1 after a failure, and else 0. */
async function restoreWhole(
  progress: Progress,
  { Backup: { ID, Stack, Time, Version }, Runs }: PlannedStackRestore,
  consent: object,
): Promise<number> {
  const { context, jobs } = progress;
  if (jobs.isGivenUp()) return 1;
  try {
    const result = await startStackRestore(context, jobs, Stack, { Backup: ID, ...consent });
    context.print(restoredText(Stack, Time, result));
    context.print(
      `${Stack}: runs version ${Version}, which wrote that data; for its last version: fleet stack rollback --to ${Runs} ${Stack}`,
    );
    noteResult(progress, result);
    if (result.ProjectNote) context.print(`${Stack}: ${result.ProjectNote}`);
    return 0;
  } catch (error) {
    jobs.signal.throwIfAborted();
    context.warn(errorLine(error));
    return 1;
  }
}

/** Has the missing files of all projects written. */
async function restoreProjects({ client, print, warn }: VerbContext): Promise<RecoveredProject[]> {
  const all = await client.post<RecoveredProject[]>("/fleet/repository/projects");
  for (const { Stack, Note, HasFailed } of all) (HasFailed ? warn : print)(`${Stack}: ${Note}`);
  return all;
}

const isOnItsWay = ({ State }: AppStatus): boolean => State === "starting" || State === "waiting";

/** Returns the apps that do not serve, once no other app is still starting. */
function untilAppsServe(
  { client, env }: VerbContext,
  signal: AbortSignal,
): Promise<AppStatus[]> {
  const beganMs = env.now();
  const firstOutageMs = new Map<string, number>();
  const polling = { everyMs: POLL_MS, signal, maxFailures: MAX_FAILED_POLLS };
  return poll(env, polling, async () => {
    const { Apps } = await client.get<ClusterStatus>("/fleet/status", { signal });
    const nowMs = env.now();
    for (const { Name } of Apps.filter(hasOutage)) {
      firstOutageMs.set(Name, firstOutageMs.get(Name) ?? nowMs);
    }
    const open = Apps.filter((app) => hasOutage(app) || isOnItsWay(app));
    const hasFailed = (app: AppStatus) =>
      hasOutage(app) && nowMs >= firstOutageMs.get(app.Name)! + OUTAGE_MS;
    return open.every(hasFailed) || nowMs >= beganMs + START_MS ? open : AGAIN;
  });
}

/** The app's state, its cause, and the command that helps. */
function troubleLines({ Name, State, Problems, Trouble, Next }: AppStatus): string[] {
  const [problem] = Problems ?? [];
  const cause = problem
    ? causeText(problem.Subject, problem.Cause)
    : Trouble && causeText(Trouble.Service, Trouble.Reason);
  const details = [cause, Next && stepText(Next)].flatMap((line) => line ? `  ${line}` : []);
  return [headlineOf([{ Name, State }]), ...details].map(printableLine);
}
