import { Counter, Gauge, Histogram, Registry } from "prom-client";
import { type Measure, type MeasureName, MEASURES, type Meter } from "../../base/meter.ts";

const PREFIX = "fleet_";

/** Returns functions that add a metric to `registry`, with `prefix` before its name. */
export function metricsIn(registry: Registry, prefix = PREFIX) {
  const registers = [registry];
  return {
    gauge: (name: string, help: string, labelNames: string[] = []) =>
      new Gauge({ name: prefix + name, help, labelNames, registers }),
    counter: (name: string, help: string, labelNames: string[] = []) =>
      new Counter({ name: prefix + name, help, labelNames, registers }),
  };
}

/** Creates a registry with all metrics in {@link MEASURES}, and the meter that updates them. */
export function meteredRegistry(): { readonly registry: Registry; readonly meter: Meter } {
  const registry = new Registry();
  const metrics = new Map<string, Counter | Gauge | Histogram>();
  for (const [name, measure] of Object.entries(MEASURES) as [MeasureName, Measure][]) {
    const settings = {
      name: PREFIX + name,
      help: measure.help,
      labelNames: [...measure.labels],
      registers: [registry],
    };
    metrics.set(
      name,
      measure.kind === "counter"
        ? new Counter(settings)
        : measure.kind === "gauge"
        ? new Gauge(settings)
        : new Histogram({ ...settings, buckets: [...measure.buckets ?? []] }),
    );
  }
  return {
    registry,
    meter: {
      add: (name, labels = {}, by = 1) => (metrics.get(name) as Counter).inc(labels, by),
      observe: (name, value, labels = {}) => {
        const metric = metrics.get(name) as Gauge | Histogram;
        if (metric instanceof Gauge) metric.set(labels, value);
        else metric.observe(labels, value);
      },
    },
  };
}
