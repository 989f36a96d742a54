/** The steps of the cluster's time; see `roles/manager/cluster_clock.ts`. */
import { timeMs, timeText } from "../meta.ts";
import { clusterOf, type View } from "../view.ts";

/** The sum of all steps so far. */
export const clockStepsMs = (view: View): number => clusterOf(view)?.ClockStepsMs ?? 0;

/** The same moment, as a clock that has stepped by `stepMs` names it. */
export const steppedTime = (time: string, stepMs: number): string =>
  timeText(timeMs(time) + stepMs);

/** A time that long work keeps in memory, where no step moves it. */
export interface ClockReading {
  readonly At: string;
  /** The {@link clockStepsMs} when `At` was read from the clock. */
  readonly stepsMs: number;
}

export const clockReading = (view: View, nowMs: number): ClockReading => ({
  At: timeText(nowMs),
  stepsMs: clockStepsMs(view),
});

/** The reading's time, moved by the steps since. */
export const timeAfterSteps = (view: View, { At, stepsMs }: ClockReading): string =>
  steppedTime(At, clockStepsMs(view) - stepsMs);
