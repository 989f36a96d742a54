/** The job of a failover: a node adopts the standby copies that the leader has chosen. */
import { FleetError, kindOf, withCause } from "@/src/base/errors.ts";
import { droppedFolders, droppedText } from "@/src/core/data/location/current_data.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { beginWith, type JobKind, JobRunner } from "@/src/roles/manager/job_runner.ts";
import type { JobLimits, JobLink } from "../../jobs/job_link.calls.ts";
import type { LeaderVolumesOptions, VolumeWork } from "../../jobs/volume_work.leader.ts";
import { replaceOnNodes } from "../../replace/calls/replace_steps.ts";
import { foldersOfOthers } from "../../inventory/core/inner_folders.ts";

/** A call gets one attempt, because the runner tries again. */
const LIMITS: JobLimits = { attempts: 1, retryMs: 0, stopMs: 0 };

/** The copies of one app that a ready node must still put in place. */
interface Adoption {
  readonly ID: string;
  readonly Kind: "failover";
  /** The time recorded for the loss, which all copies of one failover share. */
  readonly StartedAt: string;
  readonly nodeId: string;
  readonly names: readonly string[];
}

interface AdoptionRun extends Adoption, JobLink, Pick<LeaderVolumesOptions, "perform"> {}

const failoverJob: JobKind<AdoptionRun, AdoptionRun> = {
  maxAtOnce: Infinity,
  retryMs: 5_000,
  open: (run) => run,
  steps: beginWith(leaveOutDroppedFolder)
    .followedBy((run) => adoptCopies(run, { nodeId: run.nodeId, at: run.StartedAt }, run.names))
    .followedBy(({ perform, names, nodeId }) => perform("volume.taken-over", { names, nodeId })),
  // Only a copy that is gone ends the failover.
  mayFail: (_run, error) => Promise.resolve(kindOf(error) === "not-found"),
};

/** Starts the work and returns. It goes on until `leading` aborts, when the leadership ends. */
export function runAdoptions(work: VolumeWork, leading: AbortSignal): void {
  const { store, clock, logger, perform } = work.options;
  new JobRunner<Adoption, AdoptionRun>({
    clock,
    logger,
    kinds: { failover: failoverJob },
    records: {
      list: () => pendingAdoptions(store),
      watch: (onChange) =>
        store.onApply((changes) => changes.some(matters) && onChange(), ["volume", "node"]),
      noteProblem: (_job, problem) => Promise.resolve(noteStuckFailover(work, problem)),
      fail({ names, nodeId }, error) {
        const problem = withCause("the failover failed", error);
        return perform("volume.taken-over", { names, nodeId, problem });
      },
    },
    contextOf: (job, signal) => ({ ...work.options, ...job, signal, limits: LIMITS }),
  }).start(leading);
}

export function noteStuckFailover({ options: { logger } }: VolumeWork, problem: string): void {
  logger.log("warn", "a failover failed", { error: problem });
  logger.faults?.note("take-over-stuck", problem);
}

function matters({ op, table, object, previous }: Applied): boolean {
  if (table === "node") return op === "remove" || object.Status.State !== previous?.Status.State;
  if (table !== "volume") return false;
  return [...object.Places, ...previous?.Places ?? []].some(({ Adopting }) => Adopting);
}

function pendingAdoptions(view: View): Adoption[] {
  const isReady = (nodeId: string) => view.get("node", nodeId)?.Status.State === "ready";
  const copies = [...view.all("volume")].flatMap(({ ID: name, Places }) =>
    Places.filter(({ Adopting, NodeID }) => Adopting && isReady(NodeID))
      .map((place) => ({ name, nodeId: place.NodeID, at: timeMs(place.FromCopy?.LostAt) }))
  );
  const failovers = Map.groupBy(copies, ({ nodeId, at }) => `${nodeId} ${at}`);
  return [...failovers].flatMap(([key, group]) => {
    const { nodeId, at } = group[0]!;
    return splitByApp(view, nodeId, group.map(({ name }) => name).sort()).map((names) => ({
      ID: `${key} ${JSON.stringify(names)}`,
      Kind: "failover",
      StartedAt: timeText(at),
      nodeId,
      names,
    }));
  });
}

/**
 * A deployment can have dropped a folder since the decision. The end of its failover ends this job,
 * and the remaining copies are a new one.
 */
async function leaveOutDroppedFolder(run: AdoptionRun): Promise<void> {
  const { store, perform, names, nodeId } = run;
  const [dropped] = droppedFolders(store, names, nodeId);
  if (dropped === undefined) return;
  const problem = `no failover, because ${droppedText(store, dropped)}`;
  await perform("volume.taken-over", { names: [dropped], nodeId, problem });
  throw new FleetError("canceled", problem);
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

/**
 * Splits the data of failovers that were decided at the same time, so that an app whose copy cannot
 * be put in place holds up no other. Data stays together if one app uses it, if its folders overlap,
 * or if neither has a known app. Each list is sorted.
 */
export function splitByApp(view: View, nodeId: string, names: readonly string[]): string[][] {
  const appsOf = (name: string): string[] =>
    (placeOn(view.get("volume", name), nodeId)?.Users ?? [])
      .map(({ Stack, Slot }) => Stack ?? serviceOfSlot(Slot));
  const belongTogether = (a: string, b: string): boolean =>
    overlaps(a, b) || appsOf(a).length + appsOf(b).length === 0 ||
    appsOf(a).some((app) => appsOf(b).includes(app));
  let lists: string[][] = [];
  for (const name of names) {
    const related = lists.filter((list) => list.some((other) => belongTogether(name, other)));
    lists = [...lists.filter((list) => !related.includes(list)), [...related.flat(), name].sort()];
  }
  return lists;
}
