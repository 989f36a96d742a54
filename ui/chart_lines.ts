/** A tick mark on an axis; `at` is its position as a fraction of the axis's length. */
export interface Mark {
  readonly at: number;
  readonly value: number;
}

/** Tick marks divide an axis into at most this many intervals. */
const MAX_STEPS = 5;
/** Possible distances between the marks of a time axis, in seconds. */
const STEPS = [
  ...[1, 2, 5, 10, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 10_800, 21_600, 43_200],
  ...[1, 2, 7, 14, 30, 90, 365].map((days) => days * 86_400),
];

/**
 * The unit of an axis: `whole` numbers, `bytes` (scaled by 1,024), or `parts` (billionths of a
 * CPU).
 */
export type Counting = "whole" | "bytes" | "parts";

/** The smallest allowed axis maximum. Below it, several tick marks would get the same label. */
const LEAST_TOP: Readonly<Record<Counting, number>> = { whole: 1, bytes: 5, parts: 1e7 };

/** The value at the top of an axis, a little above the highest value of the lines. */
export function topOf(highest: number, counting: Counting): number {
  const top = counting === "whole" ? Math.ceil(highest * 1.1) : highest * 1.1;
  return Math.max(LEAST_TOP[counting], top);
}

/** Returns tick marks at round values for a value axis that runs from 0 to `top`. */
export function valueMarks(top: number, counting: Counting): readonly Mark[] {
  const unit = counting === "bytes"
    ? 1024 ** Math.floor(Math.log(Math.max(1, top)) / Math.log(1024))
    : 1;
  const least = top / unit / MAX_STEPS;
  const power = 10 ** Math.floor(Math.log10(least));
  const round = [1, 2, 5, 10].find((n) => n * power >= least)! * power;
  const step = counting === "whole" ? Math.max(1, Math.ceil(round)) : round * unit;
  const count = Math.floor(top / step + 1e-9) + 1;
  return Array.from({ length: count }, (_, i) => ({ at: i * step / top, value: i * step }));
}

/** The marks of a time axis, at round local times. All times are in seconds since 1970. */
export function timeMarks(from: number, to: number): readonly Mark[] {
  const span = to - from;
  const step = STEPS.find((seconds) => span / seconds <= MAX_STEPS) ?? span;
  const zone = new Date(from * 1000).getTimezoneOffset() * 60;
  const marks: Mark[] = [];
  for (let time = Math.ceil((from - zone) / step) * step + zone; time <= to; time += step) {
    marks.push({ at: (time - from) / span, value: time });
  }
  return marks;
}

/**
 * Formats a tick label for a time axis. A tick at midnight shows the day and month; any other tick
 * shows the time of day. Seconds are omitted if they are 0.
 */
export function timeLabel(seconds: number): string {
  const time = new Date(seconds * 1000);
  const text = time.toLocaleTimeString("en-GB");
  if (text === "00:00:00") return `${time.getDate()}.${time.getMonth() + 1}.`;
  return text.endsWith(":00") ? text.slice(0, 5) : text;
}

/**
 * A point of a line. Both coordinates are fractions between 0 and 1, and `y` is null where there is
 * no value.
 */
export type Point = readonly [x: number, y: number | null];

/**
 * An SVG path through the points, in a view box of 1000 × 1000, with gaps where there is no value.
 * With `steps`, a value stays the same until the next point. With `area`, each segment is closed
 * along the bottom, so that it can be filled.
 */
export function linePath(points: readonly Point[], { steps = false, area = false } = {}): string {
  const round = (fraction: number) => Math.round(fraction * 1000);
  let path = "";
  let last = 0;
  let open = false;
  const close = () => {
    if (open && area) path += `H${last}V1000Z`;
    open = false;
  };
  for (const [x, y] of points) {
    const [right, down] = [round(x), y === null ? 0 : 1000 - round(y)];
    if (y === null) close();
    else if (open) path += steps ? `H${right}V${down}` : `L${right} ${down}`;
    else path += area ? `M${right} 1000V${down}` : `M${right} ${down}`;
    open = y !== null;
    last = right;
  }
  close();
  return path;
}
