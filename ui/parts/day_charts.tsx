import { DAY_STEP_MS, type DayKind } from "@/src/model/metrics/day_steps.ts";
import type { DayFigures } from "@/src/model/metrics/day_figures.ts";
import { getJson } from "../api.ts";
import { bytes, cpus } from "../format.ts";
import { useLoaded, useNow } from "../hooks.ts";
import { WhenLoaded } from "./basics.tsx";
import { Chart } from "./chart.tsx";

const perSecond = (n: number) => `${bytes(n)}/s`;

/** The resources that a node or a service used over the last day. */
export function DayCharts({ of, id }: { of: "node" | "service"; id: string }) {
  const step = Math.floor(useNow(DAY_STEP_MS / 5) / DAY_STEP_MS);
  const day = useLoaded(
    `${id} ${step}`,
    (signal) => getJson<DayFigures>(`/live/day/${of}/${id}`, signal),
  );
  const charts: readonly (readonly [string, readonly DayKind[], (n: number) => string])[] = [
    ["CPU", ["Cpu"], cpus],
    ["Memory", ["Memory"], bytes],
    ["Network, received and sent", ["Received", "Sent"], perSecond],
    of === "node"
      ? ["Disk in use", ["Disk"], bytes]
      : ["Disk, read and written", ["Disk"], perSecond],
  ];
  return (
    <section class="card">
      <h2>The last day</h2>
      <WhenLoaded of={day} rows={3}>
        {(figures) =>
          figures.Cpu.some((n) => n >= 0)
            ? (
              <div class="day">
                {charts.map(([title, kinds, format]) => (
                  <DayChart key={title} {...{ title, kinds, format, figures }} />
                ))}
              </div>
            )
            : <p class="soft">The first measurements appear within 10 minutes.</p>}
      </WhenLoaded>
    </section>
  );
}

interface DayChartProps {
  readonly title: string;
  readonly kinds: readonly DayKind[];
  readonly format: (n: number) => string;
  readonly figures: DayFigures;
}

function DayChart({ title, kinds, format, figures }: DayChartProps) {
  const now = kinds.map((kind) => figures[kind].findLast((n) => n >= 0));
  if (now[0] === undefined) {
    return (
      <div>
        <h3>{title}: unknown</h3>
      </div>
    );
  }
  const last = now.map((n = 0) => format(n)).join(", ");
  const first = figures.Step - figures.Cpu.length + 1;
  // The axis begins with the first figure, so that the first hour is not a sliver of a day.
  const start = figures.Cpu.findIndex((n) => n >= 0);
  return (
    <div>
      <h3>{title}: {last}</h3>
      {figures.Cpu.filter((n) => n >= 0).length < 2
        ? <p class="soft">The chart appears after the next measurement.</p>
        : (
          <Chart
            times={figures.Cpu.map((_, i) => (first + i) * DAY_STEP_MS / 1000).slice(start)}
            lines={kinds.map((kind) => figures[kind].slice(start).map((n) => n < 0 ? null : n))}
            format={format}
            counting={format === cpus ? "parts" : "bytes"}
            label={`${title} over the last day, now ${last}`}
          />
        )}
    </div>
  );
}
