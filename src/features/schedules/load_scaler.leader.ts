import { sleep } from "@/src/base/clock.ts";
import { withCause } from "@/src/base/errors.ts";
import { type HttpAnswer, textOf } from "@/src/base/http/answer.ts";
import { parseJson } from "@/src/base/parse_json.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { decideScale, type Load, type TaskUse, type Wish } from "./core/scale.ts";
import { roomFor } from "@/src/core/scheduler/carry.ts";
import { type Scaling, workingScaling } from "@/src/model/services/scaling.ts";
import { replicasOf, type Service } from "@/src/model/services/service.ts";
import type { Task } from "@/src/model/tasks/task.ts";
import { isLostRace } from "@/src/roles/manager/control_loop.ts";
import { RequestRates } from "./request_rates.leader.ts";
import { waitsForOwnNode } from "@/src/model/data/data_waits.ts";
import type { Leader } from "@/src/roles/manager/cluster_work.ts";
import { type ContainerStats, cpuNsOf, memoryOf } from "@/src/model/containers/container_stats.ts";
import { isUp } from "@/src/model/tasks/task_restarts.ts";

/** Time between two measurements; the CPU use is the average over this time. */
const LOOK_MS = 10_000;
/** Maximum number of tasks measured per service; the others are assumed to have the same load. */
const MAX_MEASURED = 32;
/** Number of services that are measured at the same time. */
const MAX_AT_ONCE = 4;
const TIMEOUT_MS = 5_000;
/** Maximum size of one container's statistics, which are usually a few kilobytes. */
const MAX_STATS_BYTES = 256 * 1024;

export interface LoadScalerOptions extends Pick<Leader, "store" | "writer" | "clock" | "logger"> {
  /** Sends a request about a task's container to the node that runs the task. */
  readonly ask: (taskId: string, path: string, signal: AbortSignal) => Promise<HttpAnswer>;
  /** Asks the proxies how many requests each service gets. */
  readonly requests: Pick<RequestRates, "look">;
}

/** A container's counters at one moment. */
interface Counters {
  readonly atMs: number;
  /** CPU time since the container's start, in nanoseconds. */
  readonly cpuNs: number;
  readonly memory: number | undefined;
}

/**
 * Adjusts the number of replicas to the load, for services that have an autoscaling range. A new
 * leader needs two measurements before it changes anything.
 */
export class LoadScaler {
  readonly #options: LoadScalerOptions;
  /** The most recent counter readings, by task id. */
  #counters = new Map<string, Counters>();
  /** Requests per second of each service. */
  #rates: ReadonlyMap<string, number> = new Map();
  /** The replica counts that earlier measurements recommended, by service. */
  readonly #wishes = new Map<string, Wish[]>();

  constructor(options: LoadScalerOptions) {
    this.#options = options;
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#options.clock, LOOK_MS, signal);
      await this.look(signal);
    }
  }

  /**
   * Measures each scaled service once, and changes its number of replicas if the load requires it.
   */
  async look(signal: AbortSignal): Promise<void> {
    const before = this.#counters;
    this.#counters = new Map();
    const scaled = [...this.#options.store.all("service")].flatMap((service) => {
      const scaling = workingScaling(service.Spec);
      return scaling ? [{ id: service.ID, scaling }] : [];
    });
    const isAsked = scaled.some(({ scaling }) => hasRequests(scaling));
    this.#rates = isAsked ? await this.#options.requests.look(signal) : new Map();
    const ids = new Set(scaled.map(({ id }) => id));
    for (const id of this.#wishes.keys()) if (!ids.has(id)) this.#wishes.delete(id);
    await runPool(
      scaled,
      { limit: MAX_AT_ONCE, signal, onError: "continue" },
      ({ id, scaling }) => this.#follow(id, scaling, before, signal),
    );
  }

  async #follow(
    id: string,
    scaling: Scaling,
    before: ReadonlyMap<string, Counters>,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, writer, clock, logger } = this.#options;
    const running = [...store.tasksOfService(id)].filter((task) =>
      isUp(task.Status) && task.DesiredState === "running"
    ).sort((a, b) => a.ID < b.ID ? -1 : 1);
    const { uses: measured, problem } = await this.#measure(running, before, signal);
    // Wait for the next measurement: a task's CPU usage is computed from two samples.
    if (measured.length === 0 && problem === undefined && running.length > 0) return;
    const { uses, unrequested } = this.#withRequests(id, scaling, asMany(measured, running.length));
    const nowMs = clock.now();
    const wishes = (this.#wishes.get(id) ?? [])
      .filter(({ atMs }) => atMs >= nowMs - scaling.cooldownMs - 2 * LOOK_MS);
    try {
      await writer.write((tx) => {
        const service = tx.get("service", id);
        if (!service) return;
        const capacity = (wanted: number) => this.#capacity(service, running[0], scaling, wanted);
        const waiting = [...store.tasksOfService(id)].filter(waitsForOwnNode).length;
        const load = { uses, waiting, problem, unrequested, wishes, capacity };
        const decision = decideScale(service, scaling, load, nowMs);
        if (decision.wish) this.#wishes.set(id, [...wishes, decision.wish]);
        if (!decision.service) return;
        tx.update("service", decision.service);
        const change = decision.service.Scaling;
        if (change?.State !== "scaled") return;
        logger.log("info", `service ${service.Spec.Name} is scaled ${change.Change}`, {
          service: id,
        });
      }, signal);
    } catch (error) {
      signal.throwIfAborted();
      // Ignore a conflict with another write to the service. The next pass decides again, based on
      // the updated service.
      if (!isLostRace(error)) throw error;
    }
  }

  /**
   * The largest useful number of replicas. The nodes must have room for all replicas, and enough
   * CPUs for every replica to reach its CPU target.
   */
  #capacity(service: Service, task: Task | undefined, scaling: Scaling, wanted: number): number {
    const now = replicasOf(service.Spec);
    if (!task) return now;
    const { store, clock } = this.#options;
    const { more, nanoCpus } = roomFor(store, task, wanted - now, clock.now());
    const cpu = scaling.targets.find(({ resource }) => resource === "CPU");
    const busy = cpu ? Math.floor(nanoCpus / cpu.perTask) : Infinity;
    return Math.min(now + more, busy);
  }

  /**
   * Adds the request rate to each task's usage figures. Each task gets an equal share of the
   * service's rate, because the proxies spread requests evenly. If no rate is available, the
   * result's `unrequested` field holds the reason.
   */
  #withRequests(
    id: string,
    scaling: Scaling,
    uses: readonly TaskUse[],
  ): Pick<Load, "uses" | "unrequested"> {
    if (!hasRequests(scaling)) return { uses };
    if (!this.#options.store.get("service", id)?.Domains) {
      return { uses, unrequested: "only requests by its domains are counted, and it has none" };
    }
    const rate = this.#rates.get(id);
    if (rate === undefined) return { uses, unrequested: "the proxies give no figures" };
    return { uses: uses.map((use) => ({ ...use, requests: rate / uses.length })) };
  }

  async #measure(
    running: readonly Task[],
    before: ReadonlyMap<string, Counters>,
    signal: AbortSignal,
  ): Promise<Measured> {
    const within = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
    const answers = await Promise.allSettled(
      running.slice(0, MAX_MEASURED).map(async ({ ID }) => ({
        ID,
        ...await this.#ask(ID, within),
      })),
    );
    signal.throwIfAborted();
    const uses: TaskUse[] = [];
    let problem: string | undefined;
    for (const answer of answers) {
      if (answer.status === "rejected") {
        problem = withCause("its tasks give no figures", answer.reason);
        continue;
      }
      const { ID, ...now } = answer.value;
      this.#counters.set(ID, now);
      const last = before.get(ID);
      // Do not compare across a container restart, which resets the counter.
      if (!last || now.atMs <= last.atMs || now.cpuNs < last.cpuNs) continue;
      const cpus = (now.cpuNs - last.cpuNs) / ((now.atMs - last.atMs) / 1_000);
      uses.push({ cpus, memory: now.memory, requests: 0 });
    }
    return problem === undefined ? { uses } : { uses, problem };
  }

  async #ask(taskId: string, signal: AbortSignal): Promise<Counters> {
    const answer = await this.#options.ask(taskId, "stats?stream=false&one-shot=true", signal);
    const stats = (parseJson(await textOf(answer, MAX_STATS_BYTES)) ?? {}) as ContainerStats;
    const atMs = Date.parse(String(stats.read)) || 0;
    return { atMs, cpuNs: cpuNsOf(stats), memory: memoryOf(stats) };
  }
}

interface Measured {
  readonly uses: readonly TaskUse[];
  readonly problem?: string;
}

const hasRequests = ({ targets }: Scaling): boolean =>
  targets.some(({ resource }) => resource === "requests");

/**
 * At most {@link MAX_MEASURED} tasks of a service are measured. If more are running, this function
 * extrapolates by repeating the entries of `uses`, which preserves the average load.
 */
function asMany(uses: readonly TaskUse[], running: number): readonly TaskUse[] {
  if (running <= MAX_MEASURED || uses.length === 0) return uses;
  const count = Math.round(uses.length * running / MAX_MEASURED);
  return Array.from({ length: count }, (_, i) => uses[i % uses.length]!);
}

export function leadScaling(leader: Leader): void {
  const requests = new RequestRates(leader);
  const scaler = new LoadScaler({ ...leader, requests, ask: leader.askTask });
  leader.group.go("load scaler", (signal) => scaler.run(signal));
}
