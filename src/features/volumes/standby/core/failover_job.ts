/**
 * The row of a failover in the table `job`. It has the copies of one app that a node must still put
 * in place. Their places are marked `Adopting` meanwhile, which keeps the tasks away.
 */
import { type JobDescription, type JobRules, putJob } from "@/src/core/control/jobs.ts";
import type { Migration } from "@/src/core/control/migrations.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { serviceOfSlot } from "@/src/core/data/location/task_data.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { jobsOfKind } from "@/src/model/job.ts";
import { type Infer, list, obj, oneOf, str } from "@/src/model/json.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { commonJobFields } from "@/src/model/stored_job.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";

const FailoverRow = obj({
  ...commonJobFields,
  Kind: oneOf(["failover"]),
  /** The time recorded for the loss. */
  StartedAt: str,
  /** The node with the copies. */
  NodeID: str,
  Names: list(str),
});
export type FailoverRow = Infer<typeof FailoverRow>;

declare module "@/src/model/stored_job.ts" {
  interface JobsByKind {
    failover: FailoverRow;
  }
}

export const failoverRules: JobRules<FailoverRow> = {
  schema: FailoverRow,
  describe,
  show(job, { visible }) {
    const Names = job.Names.filter((name) => visible.get("volume", name));
    return Names.length > 0 ? { ...job, Names } : undefined;
  },
};

export const isNodeReady = (view: View, { NodeID }: FailoverRow): boolean =>
  view.get("node", NodeID)?.Status.State === "ready";

/** While the node is lost, the app waits as for any other lost data, and no job is listed. */
function describe(view: View, job: FailoverRow): JobDescription | undefined {
  if (!isNodeReady(view, job)) return undefined;
  const { Kind, Names, Problem } = job;
  const node = nameOfNode(view, job.NodeID);
  return {
    Kind,
    Names,
    Step: `putting the copy on ${node} in place`,
    ...(Problem !== undefined && { Problem }),
    Cancel: { Refusal: `the copy on ${node} may be in place in part: let that finish` },
  };
}

/** When the data on the node was chosen for a failover that has not ended. */
function adoptingSince(view: View, name: string, nodeId: string): string | undefined {
  const place = placeOn(view.get("volume", name), nodeId);
  return place?.Adopting ? timeText(timeMs(place.FromCopy?.LostAt)) : undefined;
}

/** The job's names without the data that was restored, given up or removed since. */
export const pendingNames = (view: View, job: FailoverRow): string[] =>
  job.Names.filter((name) => adoptingSince(view, name, job.NodeID) === job.StartedAt);

/**
 * Stores the jobs for data that was just marked. All data that fails over to the node at this moment
 * is sorted anew, so that each app has one job.
 */
export function addFailover(tx: Transaction, NodeID: string, names: readonly string[]): void {
  const StartedAt = adoptingSince(tx, names[0]!, NodeID)!;
  const ofMoment = jobsOfKind(tx, ["failover"])
    .filter((job) => job.NodeID === NodeID && job.StartedAt === StartedAt);
  const allNames = new Set([...names, ...ofMoment.flatMap(({ Names }) => Names)]);
  for (const { ID } of ofMoment) tx.remove("job", ID);
  for (const [index, Names] of splitByApp(tx, NodeID, [...allNames].sort()).entries()) {
    const ID = `${NodeID}.${timeMs(StartedAt)}.${index}`;
    putJob(tx, { ID, Kind: "failover", StartedAt, NodeID, Names });
  }
}

/**
 * Takes the data whose failover has ended out of the node's jobs. A job without data ends. If the
 * machine has joined again, its marks have gone to the new node, which gets a job for them.
 */
export function dropEndedFailovers(tx: Transaction, nodeId: string): void {
  for (const job of jobsOfKind(tx, ["failover"]).filter(({ NodeID }) => NodeID === nodeId)) {
    const Names = pendingNames(tx, job);
    if (Names.length === 0) tx.remove("job", job.ID);
    else if (Names.length < job.Names.length) putJob(tx, { ...job, Names });
  }
  for (const volume of tx.all("volume")) ensureJobsOf(tx, volume);
}

function ensureJobsOf(tx: Transaction, { ID: name, Places }: Volume): void {
  for (const { NodeID } of Places.filter(({ Adopting }) => Adopting)) {
    const hasJob = jobsOfKind(tx, ["failover"])
      .some((job) => job.NodeID === NodeID && job.Names.includes(name));
    if (!hasJob) addFailover(tx, NodeID, [name]);
  }
}

/** Before the migration, only the marks tell of a failover. */
export const failoverMigration: Migration = { to: 8, table: "volume", convert: ensureJobsOf };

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
