/**
 * Makes one standby copy of data on another node: one patch, or with a node of 0.6.0 several passes
 * of rsync.
 */
import type { DueCopy } from "../core/due_copies.ts";
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import { type ClockReading, clockReading } from "@/src/model/cluster/clock_steps.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";

/** If a copy pass takes longer than this, another pass runs before the containers are frozen. */
const LONG_PASS_MS = 3_000;
const MAX_LIVE_PASSES = 3;

/** The result of a finished copy. Its time is that of the copied data. */
export interface SentCopy extends ClockReading {
  /** How long the containers were frozen. */
  readonly frozenMs: number;
  /** How long the copy kept a disk or a core busy, on the busier machine. Waiting is not counted. */
  readonly workMs: number;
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
  if (!work.canPatch(from, to)) return await sendWithRsync(work, due, signal);
  // The patch counts from a later moment than this, so a copy never seems newer than it is.
  const began = clockReading(work.options.store, work.options.clock.now());
  const pass = { names, from, to, store: "copies", quiet: "freeze", first: true } as const;
  const passed = await work.pass({ ...pass, at: began.At }, signal);
  const { sizes, lost, pauseMs, afterMs, workMs } = passed;
  const At = timeText(timeMs(began.At) + afterMs);
  return { ...began, At, sizes, lost, frozenMs: pauseMs, workMs };
}

/**
 * First copies the data while the tasks are running, then freezes the containers once and copies
 * the remaining changes.
 */
async function sendWithRsync(
  work: VolumeWork,
  { names, from, to }: DueCopy,
  signal: AbortSignal,
): Promise<SentCopy> {
  const { store, clock } = work.options;
  const transfer = { names, from, to, store: "copies" } as const;
  const firstPassMs = clock.monotonic();
  let sizes: readonly number[] = [];
  for (let pass = 1; pass <= MAX_LIVE_PASSES; pass++) {
    const beganMs = clock.monotonic();
    // `quiet` says what the containers do meanwhile: `use` lets them run, `freeze` pauses them.
    const livePass = { ...transfer, quiet: "use", first: pass === 1 } as const;
    sizes = (await work.pass(livePass, signal)).sizes;
    if (clock.monotonic() - beganMs <= LONG_PASS_MS) break;
  }
  // The time is taken before the freeze, so that a copy never seems newer than it is.
  const reading = clockReading(store, clock.now());
  const { pauseMs, lost } = await work.pass(
    { ...transfer, quiet: "freeze", at: reading.At },
    signal,
  );
  return { ...reading, sizes, lost, frozenMs: pauseMs, workMs: clock.monotonic() - firstPassMs };
}
