/** Makes one standby copy of data on another node, which is one patch. */
import type { DueCopy } from "../core/due_copies.ts";
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import { type ClockReading, clockReading } from "@/src/model/cluster/clock_steps.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";

/** The result of a finished copy. Its time is that of the copied data. */
export interface SentCopy extends ClockReading {
  /** How long the containers were frozen. */
  readonly frozenMs: number;
  /** How long the copy kept a disk or a core busy, on the busier machine. Waiting is not counted. */
  readonly workMs: number;
  /** How much was sent. Absent if no file had changed. */
  readonly sentBytes?: number;
  /** Set if no file had changed, and the data's fingerprint will show the next change. */
  readonly isWatched?: boolean;
  /** In the order of the names. */
  readonly sizes: readonly number[];
  /** The data that the copy lacks, although an earlier copy has it. */
  readonly lost: CopyLosses;
}

/** The copy is of one moment, like a disk after a power cut. */
export async function sendCopy(
  work: VolumeWork,
  due: DueCopy,
  signal: AbortSignal,
): Promise<SentCopy> {
  const { names, from, to } = due;
  // The patch counts from a later moment than this, so a copy never seems newer than it is.
  const began = clockReading(work.options.store, work.options.clock.now());
  const pass = { names, from, to, store: "copies", quiet: "freeze" } as const;
  const passed = await work.pass({ ...pass, at: began.At }, signal);
  const { sizes, lost, pauseMs, afterMs, workMs } = passed;
  const At = timeText(timeMs(began.At) + afterMs);
  const sent = { ...began, At, sizes, lost, frozenMs: pauseMs, workMs };
  return passed.wasIdle ? sent : { ...sent, sentBytes: passed.bytes };
}
