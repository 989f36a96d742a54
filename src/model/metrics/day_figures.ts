/**
 * The last day's use of CPU, memory, network and disk, as nodes report it for the dashboard's
 * charts.
 */
import { type Infer, int, list, num, obj } from "../json.ts";
import { DAY_STEPS, type DayKind } from "./day_steps.ts";

/**
 * Metrics of a node or a service: one value for each 5-minute step of the last day, oldest first.
 * -1 means no data.
 */
export const DayFigures = obj({
  /** Index of the newest 5-minute interval, counting intervals since the start of 1970. */
  Step: int,
  /** In billionths of a CPU. */
  Cpu: list(num),
  Memory: list(num),
  /** Bytes per second over the network. */
  Received: list(num),
  Sent: list(num),
  /**
   * For a node, the disk space in use, in bytes. For a service, bytes read and written per second.
   */
  Disk: list(num),
});
export type DayFigures = Infer<typeof DayFigures>;

/**
 * Adds up a service's metrics from several nodes, separately for each 5-minute step. The nodes'
 * clocks can differ, so their series do not always end at the same step.
 */
export function sumOfDays(days: readonly DayFigures[]): DayFigures {
  const Step = Math.max(0, ...days.map((day) => day.Step));
  const sum = (kind: DayKind) =>
    Array.from({ length: DAY_STEPS }, (_, i) => {
      const values = days.map((day) => day[kind][i + Step - day.Step] ?? -1);
      const found = values.filter((value) => value >= 0);
      return found.length === 0 ? -1 : found.reduce((a, b) => a + b);
    });
  return {
    Step,
    Cpu: sum("Cpu"),
    Memory: sum("Memory"),
    Received: sum("Received"),
    Sent: sum("Sent"),
    Disk: sum("Disk"),
  };
}
