import {
  type Counting,
  linePath,
  timeLabel,
  timeMarks,
  topOf,
  valueMarks,
} from "../chart_lines.ts";

interface ChartProps {
  /** Seconds since 1970, ascending. */
  readonly times: readonly number[];
  /**
   * One array per line, with a value for each entry of `times`, or null where a value is missing.
   * The first line is filled, and the second line is dashed.
   */
  readonly lines: readonly (readonly (number | null)[])[];
  /** Description of the chart for screen readers. */
  readonly label: string;
  /** The unit of the values. Whole numbers are drawn as a step line. */
  readonly counting: Counting;
  readonly loading?: boolean;
  readonly format?: (value: number) => string;
}

export function Chart(
  { times, lines, label, counting, loading = false, format = String }: ChartProps,
) {
  const steps = counting === "whole";
  const [from = 0] = times;
  const to = Math.max(times.at(-1) ?? 0, from + 1);
  const highest = lines.flat().reduce<number>((most, value) => Math.max(most, value ?? 0), 0);
  const top = topOf(highest, counting);
  const marks = valueMarks(top, counting);
  const path = (line: readonly (number | null)[], area = false) => {
    const fraction = (value: number | null | undefined) => value == null ? null : value / top;
    const points = times.map((time, i) =>
      [(time - from) / (to - from), fraction(line[i])] as const
    );
    return linePath(points, { steps, area });
  };
  return (
    <div class={loading ? "chart loading" : "chart"} role="img" aria-label={label}>
      <svg viewBox="0 0 1000 1000" preserveAspectRatio="none" aria-hidden="true">
        <path class="grid" d={marks.map(({ at }) => `M0 ${1000 - at * 1000}H1000`).join("")} />
        {lines[0] && <path class="area" d={path(lines[0], true)} />}
        {lines.map((line, i) => <path key={i} d={path(line)} />)}
      </svg>
      {marks.map(({ at, value }) => (
        <span key={value} class="value" style={{ bottom: `${at * 100}%` }}>{format(value)}</span>
      ))}
      {times.length > 1 &&
        timeMarks(from, to).map(({ at, value }) => (
          <span key={value} class="time" style={{ left: `${at * 100}%` }}>{timeLabel(value)}</span>
        ))}
    </div>
  );
}
