/** The job of a failover: a node adopts the standby copies that the leader has chosen. */
import { FleetError, kindOf, withCause } from "@/src/base/errors.ts";
import { droppedFolders, droppedText } from "@/src/core/data/location/current_data.ts";
import { beginWith, type JobKind, JobRunner } from "@/src/roles/manager/job_runner.ts";
import type { JobLimits, JobLink } from "../../jobs/job_link.calls.ts";
import type { LeaderVolumesOptions, VolumeWork } from "../../jobs/volume_work.leader.ts";
import { replaceOnNodes } from "../../replace/calls/replace_steps.ts";
import { foldersOfOthers } from "../../inventory/core/inner_folders.ts";
import { isNodeReady, pendingNames } from "../core/failover_job.ts";
import { findJob } from "@/src/model/job.ts";
import { abortable } from "@/src/base/abortable.ts";
import { storedSentence } from "../../inventory/core/volume_records.ts";

/** A call gets one attempt, because the runner tries again. */
const LIMITS: JobLimits = { attempts: 1, retryMs: 0, stopMs: 0 };

interface AdoptionRun extends JobLink, Pick<LeaderVolumesOptions, "perform"> {
  readonly id: string;
}

/** The copies that the node must still put in place. */
interface Adoption {
  readonly nodeId: string;
  readonly at: string;
  readonly names: readonly string[];
}

const failoverJob: JobKind<AdoptionRun, AdoptionRun> = {
  maxAtOnce: Infinity,
  retryMs: 5_000,
  open: (run) => run,
  steps: beginWith(waitForNode)
    .followedBy(leaveOutDroppedFolder)
    .followedBy(putCopiesInPlace)
    .followedBy(({ perform }, { names, nodeId }) =>
      perform("volume.taken-over", { names, nodeId })
    ),
  // Only a copy that is gone ends the failover.
  mayFail: (_run, error) => Promise.resolve(kindOf(error) === "not-found"),
};

/** Starts the work and returns. It goes on until `leading` aborts, when the leadership ends. */
export function runAdoptions(work: VolumeWork, leading: AbortSignal): void {
  const { store, clock, logger, perform } = work.options;
  new JobRunner<"failover", AdoptionRun>({
    store,
    clock,
    logger,
    kinds: { failover: failoverJob },
    courseOf: (view, job) => JSON.stringify([isNodeReady(view, job), pendingNames(view, job)]),
    contextOf: (job, signal) => ({ ...work.of(job).options, id: job.ID, signal, limits: LIMITS }),
    async noteProblem({ ID: id, Problem }, problem) {
      noteStuckFailover(work, problem);
      if (Problem !== storedSentence(problem)) {
        await perform("volume.take-over-stuck", { id, problem });
      }
    },
    fail(job, error) {
      const problem = withCause("the failover failed", error);
      const names = pendingNames(store, job);
      return perform("volume.taken-over", { names, nodeId: job.NodeID, problem });
    },
  }).start(leading);
}

export function noteStuckFailover({ options: { logger } }: VolumeWork, problem: string): void {
  logger.log("warn", "a failover failed", { error: problem });
  logger.faults?.note("take-over-stuck", problem);
}

/** The node's return changes the job's course, which ends the wait. */
async function waitForNode(
  { store, id }: AdoptionRun,
  _: void,
  signal: AbortSignal,
): Promise<Adoption> {
  const job = findJob(store, id, ["failover"])!;
  const names = pendingNames(store, job);
  if (names.length > 0 && !isNodeReady(store, job)) await abortable(new Promise(() => {}), signal);
  return { nodeId: job.NodeID, at: job.StartedAt, names };
}

/** A deployment can have dropped a folder since the decision. The job goes on without it. */
async function leaveOutDroppedFolder(
  { store, perform }: AdoptionRun,
  adoption: Adoption,
): Promise<Adoption> {
  const { names, nodeId } = adoption;
  const [dropped] = droppedFolders(store, names, nodeId);
  if (dropped === undefined) return adoption;
  const problem = `no failover, because ${droppedText(store, dropped)}`;
  await perform("volume.taken-over", { names: [dropped], nodeId, problem });
  throw new FleetError("canceled", problem);
}

async function putCopiesInPlace(
  run: AdoptionRun,
  adoption: Adoption,
  signal: AbortSignal,
): Promise<Adoption> {
  if (adoption.names.length > 0) await adoptCopies({ ...run, signal }, adoption, adoption.names);
  return adoption;
}

/** Makes the node's copies the data of their volumes. Other apps' folders in them stay. */
export async function adoptCopies(
  link: JobLink,
  { nodeId, at }: { readonly nodeId: string; readonly at: string },
  names: readonly string[],
): Promise<void> {
  const parts = names.map((name) => ({ name }));
  const ofOtherApps = foldersOfOthers(link.store, names, { nodeId, usedOn: nodeId })
    .filter(({ inner }) => inner !== "")
    .map(({ name, inner }) => ({ name, inner }));
  const request = { at, source: "copies", parts, ofOtherApps } as const;
  await replaceOnNodes(link, "replace", [{ nodeId, request }]);
}
