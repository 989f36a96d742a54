import type { Clock } from "../base/clock.ts";
import type { Logger } from "../base/log.ts";
import type { Meter } from "../base/meter.ts";
import type { Tracer } from "../base/tracer.ts";

/** The clock and the log that every long-running part gets from its owner. */
export interface Runtime {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The runtime of a part that also reports metrics and traces, if the agent has them turned on. */
export interface MeasuredRuntime extends Runtime {
  readonly meter?: Meter | undefined;
  readonly tracer?: Tracer | undefined;
}
