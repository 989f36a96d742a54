import type { AgentOptions } from "../model/cluster/agent_options.ts";
import type { BuildInfo } from "@/cli/environment.ts";
import type { Engine, EngineCall } from "../adapters/docker/engine.ts";
import { engineOperation } from "../adapters/metrics/engine_operation.ts";
import type { AgentFacts } from "../adapters/metrics/node_figures.ts";
import type { Logger } from "../base/log.ts";
import type { Meter } from "../base/meter.ts";
import type { Manager } from "../roles/manager/manager.ts";
import type { FleetNode } from "../roles/node/fleet_node.ts";
import type { Metrics } from "./metrics.ts";

/** Creates the metrics if they are enabled. The metrics module is imported lazily. */
export async function metricsOf(
  { metricsAddr }: AgentOptions,
  databases: Readonly<Record<string, string>>,
  build: BuildInfo,
  logger: Logger,
): Promise<Metrics | undefined> {
  if (!metricsAddr) return undefined;
  const { createMetrics } = await import("./metrics.ts");
  return createMetrics({ address: metricsAddr, databases, build, logger });
}

/**
 * The sources of the metrics. `manager` and `agent` are set when these parts of the node start. If
 * metrics are disabled, nothing is measured.
 */
export class Figures {
  readonly meter: Meter | undefined;
  manager: Manager | undefined;
  agent: (() => AgentFacts) | undefined;
  readonly #metrics: Metrics | undefined;

  constructor(metrics: Metrics | undefined) {
    this.#metrics = metrics;
    this.meter = metrics?.meter;
  }

  /** Measures the duration and the errors of all later calls of `engine.request`. */
  measureEngine(engine: Engine): void {
    const { meter } = this;
    if (!meter) return;
    const request = engine.request.bind(engine);
    engine.request = async (method: string, path: string, options?: EngineCall) => {
      const started = performance.now();
      const labels = { operation: engineOperation(method, path) };
      try {
        return await request(method, path, options);
      } catch (error) {
        meter.add("engine_operation_errors_total", labels);
        throw error;
      } finally {
        meter.observe("engine_operation_seconds", (performance.now() - started) / 1000, labels);
      }
    };
  }

  serve(node: FleetNode): { close(): Promise<void> } | undefined {
    return this.#metrics?.serve({
      // After a demotion `this.manager` is still set, but no longer in use.
      manager: () => node.localState().manager ? this.manager : undefined,
      agent: () => this.agent?.(),
      watch: (listener) => void node.watch(listener),
    });
  }
}
