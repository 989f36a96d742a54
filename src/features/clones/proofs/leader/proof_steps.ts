/**
 * The job that proves a backup: the steps of a clone, with the judge's steps between and after them.
 * The job's end removes the clone.
 */
import { sleep } from "@/src/base/clock.ts";
import { factsOf, messageOf } from "@/src/base/errors.ts";
import type { StepContext } from "@/src/features/backups/jobs/job_run.leader.ts";
import {
  backupsOfStack,
  type StackBackup,
  type StackRecord,
} from "@/src/features/backups/records/model/stack_backup.ts";
import { repositoryAccess } from "@/src/features/backups/repository/core/repository_access.ts";
import { followDisk } from "@/src/features/backups/repository/follow_disk.leader.ts";
import { BACKUP_CALLS } from "@/src/features/backups/repository/model/backup_calls.ts";
import { readRecord, repositoryNode } from "@/src/features/backups/restore/leader/saved_stack.ts";
import { callWithRetries } from "@/src/features/volumes/jobs/job_link.calls.ts";
import { hasSchedule } from "@/src/model/services/schedule_labels.ts";
import { wantsNoTasks } from "@/src/model/services/stopped.ts";
import { beginWith, type JobKind } from "@/src/roles/manager/job_runner.ts";
import { chooseNodes } from "../../making/choose_nodes.calls.ts";
import { sourceOfBackup } from "../../making/core/clone_sources.ts";
import { draftClone } from "../../making/core/draft_clone.ts";
import { createServices, stageClone } from "../../making/leader/clone_steps.ts";
import {
  countsOf,
  failed,
  interrupted,
  type NamedSurvey,
  type Objection,
  objectionToContent,
  objectionToFiles,
  objectionToListing,
  objectionToServers,
  unprovable,
} from "../core/data_verdict.ts";
import { keyOf, ownChecks } from "../core/own_checks.ts";
import { proofClones, type ProofJob, type Verdict } from "../core/proof_job.ts";
import { objectionToStart } from "../core/start_verdict.ts";
import { objectionToImages } from "./check_images.ts";
import {
  type CloneRun,
  failedServices,
  readServers,
  runOwnCheck,
  surveyParts,
  untilStarted,
} from "./examine_clone.ts";
import { untilDisturbed } from "./give_way.ts";

/** How long a proof waits until the clone of the last one has freed its room. */
const REMOVAL_MS = 2 * 60_000;
const REMOVAL_POLL_MS = 1_000;

interface Proof extends CloneRun {
  /** Set if an earlier leader has begun the job. Nobody has watched the clone since. */
  readonly isResumed: boolean;
  readonly startMs: number;
}

/** Ends the steps early. */
class ObjectionError extends Error {
  constructor(readonly objection: Objection) {
    super(objection.Reason);
  }
}

function throwIfAny(objection: Objection | undefined): void {
  if (objection) throw new ObjectionError(objection);
}

const jobOf = (run: StepContext): ProofJob => run.job() as ProofJob;

export const proofJob: JobKind<StepContext, Proof> = {
  maxAtOnce: 1,
  open: (context) => ({
    ...context,
    stack: jobOf(context).Stack,
    isResumed: context.job().Phase !== "wait",
    startMs: context.clock.now(),
  }),
  steps: beginWith(reachVerdict)
    .followedBy((run, verdict) => run.perform("proof.finish", { id: run.id, verdict })),
};

const trial = beginWith(findBackup)
  .followedBy(readBackup)
  .followedBy(placeClone)
  .followedBy(startOnRestoredData)
  .followedBy(judge);

async function reachVerdict(run: Proof): Promise<Verdict> {
  if (run.isResumed) return interrupted("a manager has restarted, or another one leads");
  const over = new AbortController();
  const signal = AbortSignal.any([run.signal, over.signal]);
  const watched = { ...run, signal };
  untilDisturbed(watched).then((why) => over.abort(new ObjectionError(why)), () => {});
  try {
    return await trial.take(watched, signal);
  } catch (error) {
    run.signal.throwIfAborted();
    return objectionOf(over.signal.reason ?? error, run.stack);
  } finally {
    over.abort();
  }
}

/** An error counts against the backup only if its data cannot be read. */
function objectionOf(error: unknown, clone: string): Objection {
  if (error instanceof ObjectionError) return error.objection;
  const { cannotClone, lacksRoom, isUnread } = factsOf(error) ?? {};
  // People never see the clone's name in a list.
  const reason = messageOf(error).replaceAll(`${clone}_`, "").replaceAll(clone, "its clone");
  if (isUnread) return failed(reason);
  return cannotClone || lacksRoom ? unprovable(reason) : interrupted(reason);
}

async function findBackup(run: Proof): Promise<StackBackup> {
  const job = jobOf(run);
  await followDisk(run.work, undefined, run.signal);
  const request = { access: repositoryAccess(run.store), stack: job.Proves };
  const nodeId = repositoryNode(run.store, job);
  const backups = await callWithRetries(run, nodeId, BACKUP_CALLS["backup-stacks"], request);
  const backup = backups.find(({ ID }) => job.Backup.startsWith(ID));
  // Another disk can be in the repository's place. The checks report a backup that is lost.
  if (!backup) throw new ObjectionError(interrupted("the repository does not have the backup"));
  throwIfAny(objectionToListing(backup));
  return backup;
}

interface Read {
  readonly backup: StackBackup;
  readonly record: StackRecord;
  /** What keeps the backup from being proven, unless a later step finds something worse. */
  readonly doubt: Objection | undefined;
}

async function readBackup(run: Proof, backup: StackBackup): Promise<Read> {
  const job = jobOf(run);
  const record = await readRecord(run, job);
  // The clone would start nothing either, and so pass without any evidence.
  const isAtRest = record.State.Services.every((spec) => wantsNoTasks(spec) || hasSchedule(spec));
  if (isAtRest) throwIfAny(unprovable("none of its services ran at its backup"));
  const doubt = await objectionToImages(run, repositoryNode(run.store, job), record);
  if (doubt?.Outcome === "failed") throwIfAny(doubt);
  return { backup, record, doubt };
}

async function placeClone(run: Proof, read: Read): Promise<Read> {
  const { store, clock, signal } = run;
  const isRemoving = () => proofClones(store).length > 0;
  const giveUpMs = clock.monotonic() + REMOVAL_MS;
  while (isRemoving() && clock.monotonic() < giveUpMs) await sleep(clock, REMOVAL_POLL_MS, signal);
  const draft = draftClone(store, {
    name: run.stack,
    source: sourceOfBackup(store, read.record, read.backup),
    isProof: true,
    person: undefined,
    nowMs: clock.now(),
  });
  const parts = await chooseNodes(run, draft, signal);
  await run.perform("proof.place", { id: run.id, clone: draft.clone, parts, job: draft.job });
  return read;
}

interface Started extends Read {
  readonly restored: readonly NamedSurvey[];
}

async function startOnRestoredData(run: Proof, read: Read): Promise<Started> {
  const staged = await stageClone.take(run, run.signal);
  const restored = await surveyParts(run, read.backup.Time);
  throwIfAny(objectionToFiles(restored));
  await createServices(run, staged);
  return { ...read, restored };
}

/** Damage is named before a failed start, because it is often the cause of that. */
async function judge(run: Proof, { record, restored, doubt }: Started): Promise<Verdict> {
  const readyMs = await untilStarted(run);
  const servers = await readServers(run, restored);
  throwIfAny(objectionToServers(servers, "damaged"));
  await checkServices(run, record);
  throwIfAny(objectionToServers(servers, "starting"));
  // An own check may fill the database, so the new files are looked for first.
  const started = await surveyParts(run);
  const checks = ownChecks(run.store, record.Stack, record.State.Services);
  const checked = checks.map(({ service }) => service);
  for (const check of checks) {
    const failure = await runOwnCheck(run, check);
    if (failure !== undefined) return failed(failure);
  }
  return objectionToContent({ restored, started, servers, checked }) ?? doubt ?? {
    Outcome: "proven",
    ...countsOf(restored),
    ReadyMs: Math.max(0, readyMs - run.startMs),
    ...(record.State.Version && { StackVersion: record.State.Version.Number }),
    ...(checks.length > 0 && { HasOwnCheck: true }),
  };
}

async function checkServices(run: Proof, { Stack, State }: StackRecord): Promise<void> {
  const failures = await failedServices(run);
  if (failures.length === 0) return;
  const provenVersion = backupsOfStack(run.store, Stack)?.GoodProof?.StackVersion;
  throwIfAny(objectionToStart({
    failures,
    services: State.Services.map(({ Name }) => keyOf(Stack, Name)),
    hasStartedBefore: provenVersion !== undefined && provenVersion === State.Version?.Number,
  }));
}
