/**
 * The time that managers store, and compare stored times with. It advances like a monotonic clock,
 * and the leader tells it to all managers, so neither a step of a wall clock nor an election makes
 * a stored time older or younger.
 *
 * People still read these times, so the leader follows a step of its own wall clock: one entry of
 * the log steps the cluster's time, and moves the stored times from which fleet counts.
 */
import { type Clock, Sleeper, untilBeat } from "../../base/clock.ts";
import { kindOf } from "../../base/errors.ts";
import { stepClock } from "../../core/control/clock_steps.ts";
import { clockStepsMs } from "../../model/cluster/clock_steps.ts";
import { timeMs } from "../../model/meta.ts";
import { clusterOf, type View } from "../../model/view.ts";
import type { Writer } from "./writer.ts";

const COMPARE_EVERY_MS = 5_000;
/** Smaller differences come from the delay of messages, and from the uptime's whole seconds. */
const LEAST_STEP_MS = 2_000;

export interface MachineClocks {
  readonly clock: Clock;
  /** The time since the boot. Unlike the monotonic clock, it counts a suspension. */
  readonly uptimeMs?: () => number;
}

export class ClusterClock implements Clock {
  readonly #machine: MachineClocks;
  readonly #view: View;
  /** {@link steadyMs} less the monotonic time. Undefined until this manager is told, or leads. */
  #baseMs: number | undefined;
  #isLeading = false;

  constructor(machine: MachineClocks, view: View) {
    this.#machine = machine;
    this.#view = view;
  }

  now(): number {
    if (this.#baseMs === undefined) return this.#machine.clock.now();
    return Math.round(this.monotonic() + this.#baseMs) + clockStepsMs(this.#view);
  }

  monotonic(): number {
    return this.#machine.clock.monotonic();
  }

  after(ms: number, fn: () => void): () => void {
    return this.#machine.clock.after(ms, fn);
  }

  /** The cluster's time without its steps, which each manager has from its own store. */
  get steadyMs(): number {
    return this.now() - clockStepsMs(this.#view);
  }

  /** Takes the leader's {@link steadyMs}. */
  tell(steadyMs: number): void {
    if (!this.#isLeading) this.#baseMs = steadyMs - this.monotonic();
  }

  /** Follows the machine's wall clock while this manager leads. Start it before all other work. */
  async lead(writer: Writer, signal: AbortSignal): Promise<never> {
    const { clock } = this.#machine;
    // After a restart of all managers, a machine without a battery can be behind the stored times.
    if (this.#baseMs === undefined) this.#set(Math.max(clock.now(), lastWriteMs(this.#view)));
    this.#isLeading = true;
    signal.addEventListener("abort", () => this.#isLeading = false, { once: true });
    const sleeper = new Sleeper(clock, signal);
    let sleptMs = this.#sleptMs();
    for (;; await sleeper.sleep(untilBeat(clock, COMPARE_EVERY_MS))) {
      const suspensionMs = this.#sleptMs() - sleptMs;
      if (suspensionMs >= LEAST_STEP_MS) this.#set(this.now() + suspensionMs);
      sleptMs += suspensionMs;
      await this.#followWallClock(writer, signal);
    }
  }

  async #followWallClock(writer: Writer, signal: AbortSignal): Promise<void> {
    const wallMs = this.#machine.clock.now();
    const stepMs = Math.round(wallMs - this.now());
    if (Math.abs(stepMs) < LEAST_STEP_MS) return;
    if (!clusterOf(this.#view)) return this.#set(wallMs);
    try {
      await writer.write((tx) => stepClock(tx, stepMs), signal);
    } catch (error) {
      signal.throwIfAborted();
      // The next comparison repeats the entry, unless it is too large for the log.
      if (kindOf(error) !== "unavailable") this.#set(this.#machine.clock.now());
    }
  }

  #set(nowMs: number): void {
    this.#baseMs = nowMs - clockStepsMs(this.#view) - this.monotonic();
  }

  #sleptMs(): number {
    const { uptimeMs } = this.#machine;
    return uptimeMs ? uptimeMs() - this.monotonic() : 0;
  }
}

/** The time of the last change of a node or a volume; 0 if the clock may have stepped since. */
function lastWriteMs(view: View): number {
  const sinceIndex = clusterOf(view)?.Version.Index ?? 0;
  return [...view.all("node"), ...view.all("volume")]
    .filter(({ Version }) => Version.Index > sinceIndex)
    .reduce((latestMs, { UpdatedAt }) => Math.max(latestMs, timeMs(UpdatedAt)), 0);
}
