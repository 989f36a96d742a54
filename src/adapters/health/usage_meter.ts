import { type Clock, sleep } from "../../base/clock.ts";
import { runPool } from "../../base/worker_pool.ts";
import { addMemory, memoryOf } from "../../model/containers/container_stats.ts";
import type { NodeUsage } from "../../model/nodes/node_usage.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import type { EngineFolders } from "../docker/image_folder.ts";
import { LABEL } from "../docker/labels.ts";
import {
  type Counters,
  countersOf,
  type Look,
  machineCounters,
  rates,
  statsOf,
  taskContainers,
  usedMemory,
  zero,
} from "./counters.ts";
import { disk } from "./machine.ts";

/** Requests within this time share one measurement. */
const REUSE_MS = 3_000;
/** CPU time is counted over this span, unless the request is in a hurry. */
const LEAST_SPAN_MS = 1_000;
const MAX_SPAN_MS = 15_000;
const TIMEOUT_MS = 6_000;
/** Engines before 25 take a second for each container, also for many at once. */
const AT_ONCE = 100;

type Counted = Pick<Look, "machine" | "containers">;

interface Options {
  readonly engine: EngineApi;
  readonly clock: Clock;
  readonly folder: string;
  /** The last counters of the day's charts, which are at most five minutes old. */
  readonly earlier: () => Counted | undefined;
}

/** Measures what the machine and its services use, and only when somebody asks. */
export class UsageMeter {
  readonly #options: Options;
  #before: Counted | undefined;
  #last: { atMs: number; isQuick: boolean; usage: Promise<NodeUsage> } | undefined;
  #engineFolder: string | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** @param isQuick accepts the average of the CPU since the last counters, and does not wait */
  now(isQuick: boolean): Promise<NodeUsage> {
    const [last, atMs] = [this.#last, this.#options.clock.monotonic()];
    if (last && atMs - last.atMs < REUSE_MS && (isQuick || !last.isQuick)) return last.usage;
    this.#last = { atMs, isQuick, usage: this.#measure(isQuick) };
    return this.#last.usage;
  }

  async #measure(isQuick: boolean): Promise<NodeUsage> {
    const { clock, earlier } = this.#options;
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const ageOf = ({ machine }: Counted) => clock.monotonic() - machine.atMs;
    let [before] = [this.#before, earlier()].flatMap((one) => one ?? [])
      .sort((a, b) => ageOf(a) - ageOf(b));
    if (!before || (!isQuick && ageOf(before) > MAX_SPAN_MS)) before = await this.#count(signal);
    if (ageOf(before) < LEAST_SPAN_MS) await sleep(clock, LEAST_SPAN_MS - ageOf(before));
    const { machine, containers, seen } = await this.#count(signal);
    this.#before = { machine, containers };
    const services = new Map<string, { ID: string; Cpu: number; Memory: number | undefined }>();
    for (const { Id, service: ID, memory, ageMs } of seen) {
      const now = containers.get(Id)!;
      const sum = services.get(ID) ?? { ID, Cpu: 0, Memory: 0 };
      services.set(ID, sum);
      sum.Cpu += Math.round(rates(before.containers.get(Id) ?? zero(now.atMs - ageMs), now).Cpu);
      sum.Memory = addMemory(sum.Memory, memory);
    }
    const Cpu = Math.round(rates(before.machine, machine).Cpu);
    return {
      Cpu,
      Memory: usedMemory(),
      ...await this.#disk(signal),
      Services: [...services.values()].map(({ Memory, ...rest }) =>
        Memory === undefined ? { ...rest, Memory: 0, IsMemoryUnknown: true } : { ...rest, Memory }
      ),
    };
  }

  async #count(signal: AbortSignal) {
    const { engine, clock } = this.#options;
    const listed = await taskContainers(engine, signal);
    const containers = new Map<string, Counters>();
    const seen: { Id: string; service: string; memory: number | undefined; ageMs: number }[] = [];
    await runPool(listed, { limit: AT_ONCE, signal }, async ({ Id, Created, Labels }) => {
      const stats = await statsOf(engine, Id, signal);
      if (!stats) return;
      containers.set(Id, countersOf(stats, clock.monotonic()));
      const service = Labels?.[LABEL.serviceId] ?? "";
      seen.push({ Id, service, memory: memoryOf(stats), ageMs: clock.now() - Created * 1000 });
    });
    // Sums without some containers would look like a true, low usage.
    signal.throwIfAborted();
    return { machine: machineCounters(clock.monotonic(), undefined), containers, seen };
  }

  async #disk(signal: AbortSignal): Promise<Pick<NodeUsage, "Disk" | "DiskTotal">> {
    const { engine, folder } = this.#options;
    this.#engineFolder ??= (await engineGet<EngineFolders>(engine, "/info", signal)).DockerRootDir;
    const [{ free, total } = { free: 0, total: 0 }] = [folder, this.#engineFolder].flatMap(
      (path) => {
        try {
          return disk(path);
        } catch {
          // The engine's folder can be on another machine.
          return [];
        }
      },
    ).sort((a, b) => a.free / a.total - b.free / b.total);
    return { Disk: total - free, DiskTotal: total };
  }
}
