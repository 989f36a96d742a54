/**
 * Measures whether the work of one node call advances. The call's meter follows its promises, so
 * code at any depth reports to the right call, and one call cannot hide that another hangs.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { workSampler } from "./process_work.ts";
import { outputOf } from "./child_output.ts";

const SAMPLE_MS = 10_000;

interface Meter {
  hasAdvanced: boolean;
  readonly samplers: Set<() => Promise<boolean>>;
}

const meters = new AsyncLocalStorage<Meter>();

/** Runs `work`, and calls `tell` after each period in which it has advanced. Meters can nest. */
export async function measured<T>(
  work: () => Promise<T>,
  tell: () => void,
  periodMs: number = SAMPLE_MS,
): Promise<T> {
  const meter: Meter = { hasAdvanced: false, samplers: new Set() };
  const tellOuter = boundAdvanced();
  let isSampling = false;
  const timer = setInterval(async () => {
    if (isSampling) return;
    isSampling = true;
    for (const hasWorked of meter.samplers) {
      if (!meter.hasAdvanced && await hasWorked().catch(() => false)) meter.hasAdvanced = true;
    }
    if (meter.hasAdvanced) {
      tellOuter();
      tell();
    }
    isSampling = meter.hasAdvanced = false;
  }, periodMs);
  try {
    return await meters.run(meter, work);
  } finally {
    clearInterval(timer);
  }
}

/** A long loop calls this after each piece of work. It does nothing outside a node call. */
export function advanced(): void {
  const meter = meters.getStore();
  if (meter) meter.hasAdvanced = true;
}

/** {@link advanced} of the present meter, for a callback that runs outside of its work. */
export function boundAdvanced(): () => void {
  const meter = meters.getStore();
  return () => void (meter && (meter.hasAdvanced = true));
}

/** Counts what `hasWorked` finds as progress, until `work` has ended. */
export function sampling<T>(hasWorked: () => Promise<boolean>, work: Promise<T>): Promise<T> {
  const samplers = meters.getStore()?.samplers.add(hasWorked);
  return work.finally(() => samplers?.delete(hasWorked));
}

/** A `Deno.Command` whose work counts as progress. */
export class MeasuredCommand {
  readonly #program: string;
  readonly #options: Deno.CommandOptions;

  constructor(program: string, options: Deno.CommandOptions) {
    this.#program = program;
    this.#options = options;
  }

  spawn(): Deno.ChildProcess {
    return this.#start({});
  }

  #start(defaults: Deno.CommandOptions): Deno.ChildProcess {
    const child = new Deno.Command(this.#program, { ...defaults, ...this.#options }).spawn();
    sampling(workSampler(child.pid), child.status).then(
      ({ success }) => success && advanced(),
      () => {},
    );
    return child;
  }

  output(): Promise<Deno.CommandOutput> {
    return outputOf(this.#start({ stdin: "null", stdout: "piped", stderr: "piped" }));
  }
}
