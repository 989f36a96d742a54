/**
 * Completes the message of a task whose data is lost: why no standby copy has taken over by itself,
 * and the ways in which a person can go on.
 */
import { shellWord } from "../../../base/shell_words.ts";
import type { Task } from "../../../model/tasks/task.ts";
import type { Wait, Way } from "../../../model/tasks/wait.ts";
import type { View } from "../../../model/view.ts";
import { copiedSetOf } from "../failover/copied_sets.ts";
import { usableCopy } from "../failover/failovers.ts";
import { whyCopyIsTooOld, whyNotAutomatic } from "../failover/lease_notes.ts";
import { isTooOldForRest } from "../failover/lost_parts.ts";
import { placeOn } from "../location/places.ts";
import { isReady } from "../location/reach.ts";
import type { WayOut } from "./loss.ts";
import { worded } from "./way_texts.ts";
import { waysOut } from "./ways_out.ts";

interface TaskWithLoss {
  readonly view: View;
  readonly task: Task;
  /** The lost volume or folder, and the node that had it. */
  readonly lost: { readonly name: string; readonly nodeId: string };
  readonly nowMs: number;
}

/** Adds the ways to go on without the lost data. The way that loses least comes first. */
export function withWaysOut(wait: Wait, loss: TaskWithLoss): Wait {
  const ways = waysOut(loss.view, loss.task, loss.lost);
  const hasCopy = ways.some(({ kind }) => kind === "copy");
  const why = hasCopy ? whyNoFailover(loss) : undefined;
  const Problem = wait.Problem + (why ? `; there is no automatic failover, because ${why}` : "");
  return { ...wait, Problem, Ways: ways.flatMap((way) => adviceFor(way, loss)) };
}

/** Why the standby copy does not replace the data by itself; undefined if nothing is in the way. */
function whyNoFailover({ view, lost, nowMs }: TaskWithLoss): string | undefined {
  // The set is all data that would fail over together with the lost data.
  const set = copiedSetOf(view, lost.name, lost.nodeId);
  if (!set) return undefined;
  const copy = usableCopy(view, set);
  if (!isReady(view, lost.nodeId)) return whyNotAutomatic(view, set, nowMs) ?? copy?.appObstacle;
  const isOld = copy && isTooOldForRest(view, set, copy, nowMs);
  return whyCopyIsTooOld(view, set) ??
    (isOld ? "the copy is old, and would also replace data that is intact" : undefined);
}

/** A way out in words. A backup of a whole stack can be restored in two ways. */
function adviceFor(wayOut: WayOut, loss: TaskWithLoss): Way[] {
  const way = worded(loss.view, wayOut, loss.nowMs);
  const mountPoint = missingDisk(loss);
  if (mountPoint && writesTo(wayOut, loss.lost.nodeId)) {
    const Text = `mount a new disk at ${mountPoint} and ${way.Text}`;
    const Needs = `mount a disk at ${mountPoint}${way.Needs ? `, and ${way.Needs}` : ""}`;
    return [{ ...way, Needs, Text }];
  }
  const { Stack: backedUpStack, Needs: preparation } = way;
  if (backedUpStack === undefined || preparation) return [way];
  // This comes second, because it also takes back the stack's data that is not lost.
  const Text = `restore the whole stack: fleet stack restore ${shellWord(backedUpStack)}`;
  return [way, { Text, Stack: backedUpStack }];
}

/** The mount point of the data's disk, if its node is ready and only that disk is gone. */
function missingDisk({ view, lost }: TaskWithLoss): string | undefined {
  const volume = view.get("volume", lost.name);
  // `Awaited` data is being recovered after the loss of all machines, so the old disks do not count.
  if (!isReady(view, lost.nodeId) || volume?.Awaited) return undefined;
  return placeOn(volume, lost.nodeId)?.Unmounted;
}

/** Whether the way out can write data on the node. */
function writesTo(way: WayOut, nodeId: string): boolean {
  if (way.kind === "aside") return way.nodeId === nodeId;
  if (way.kind === "older") return way.toId === nodeId;
  return way.kind === "backup";
}
