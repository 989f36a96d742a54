import { DAY_KINDS, DAY_STEP_MS, DAY_STEPS } from "../../model/day_steps.ts";
import type { DayFigures } from "../../model/day_figures.ts";
import type { DayKind } from "../../model/day_steps.ts";
import { engineGet, filtersQuery } from "../docker/engine.ts";
import type { EngineApi } from "../docker/engine.ts";
import { LABEL } from "../docker/labels.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import { cardWith, disk } from "./machine.ts";
import { memoryOf } from "../../model/container_stats.ts";
import type { ContainerStats } from "../../model/container_stats.ts";
import type { ListedContainer } from "../docker/inspection.ts";

/** The figures of one service take 11.5 KB of memory, so this limit caps the total at 2.3 MB. */
const MAX_SERVICES = 200;
const MAX_CONTAINERS = 500;
const TIMEOUT_MS = 60_000;

type Figures = Readonly<Record<DayKind, number>>;

/** Cumulative counters for the machine or a container. A restart resets them. */
interface Counters {
  /** Monotonic time. */
  readonly atMs: number;
  readonly cpuNs: number;
  readonly received: number;
  readonly sent: number;
  /** Bytes that a container has read and written; 0 for the machine. */
  readonly io: number;
}

/** The last day's figures of one node or service, in a ring of fixed size. */
class Ring {
  readonly #values = new Float64Array(DAY_KINDS.length * DAY_STEPS).fill(-1);
  last = 0;

  set(step: number, figures: Figures): void {
    // If samples were missed since the last call, their slots in the ring still hold yesterday's
    // figures. Clear those slots.
    for (let gap = Math.max(this.last + 1, step - DAY_STEPS + 1); gap < step; gap++) {
      this.#write(gap, undefined);
    }
    this.#write(step, figures);
    this.last = step;
  }

  #write(step: number, figures: Figures | undefined): void {
    DAY_KINDS.forEach((kind, i) => {
      this.#values[i * DAY_STEPS + step % DAY_STEPS] = Math.round(figures?.[kind] ?? -1);
    });
  }

  at(now: number): DayFigures {
    const of = (kind: DayKind) =>
      Array.from({ length: DAY_STEPS }, (_, i) => {
        const step = now - DAY_STEPS + 1 + i;
        const isKept = step <= this.last && step > this.last - DAY_STEPS;
        return isKept ? this.#values[DAY_KINDS.indexOf(kind) * DAY_STEPS + step % DAY_STEPS]! : -1;
      });
    return {
      Step: now,
      Cpu: of("Cpu"),
      Memory: of("Memory"),
      Received: of("Received"),
      Sent: of("Sent"),
      Disk: of("Disk"),
    };
  }
}

interface Look {
  /** Wall-clock time, to compare with the engine's timestamps. */
  readonly wallMs: number;
  readonly machine: Counters;
  /** The network card with the node's address. */
  readonly card: string | undefined;
  readonly containers: ReadonlyMap<string, Counters>;
}

/**
 * Samples the resource usage of this machine and its services every five minutes, and keeps the
 * samples in memory for a day.
 */
export class DayRecorder {
  readonly #engine: EngineApi;
  readonly #options: { readonly folder: string; readonly address: () => string };
  readonly #node = new Ring();
  readonly #services = new Map<string, Ring>();
  #before: Look | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  /**
   * `folder` and `address` select what is measured for the node itself: the disk that holds the
   * folder, and the network card that has the address.
   */
  constructor(
    engine: EngineApi,
    options: { readonly folder: string; readonly address: () => string },
  ) {
    this.#engine = engine;
    this.#options = options;
  }

  start(): void {
    const next = () => {
      // Sleep until the next five-minute step begins, but for at least half a step. Without this
      // minimum, a timer that fires slightly early would cause the same step to be measured twice.
      const rest = DAY_STEP_MS - Date.now() % DAY_STEP_MS;
      this.#timer = setTimeout(() => {
        this.look(Date.now()).catch(() => {
          // Nothing is recorded while the engine is unreachable.
        }).finally(next);
      }, rest < DAY_STEP_MS / 2 ? rest + DAY_STEP_MS : rest);
      Deno.unrefTimer(this.#timer);
    };
    this.look(Date.now()).catch(() => {}).finally(next);
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** The last day's figures of a service on this node, or of the node itself. */
  of(service: string | undefined, nowMs = Date.now()): DayFigures {
    const ring = service === undefined ? this.#node : this.#services.get(service) ?? new Ring();
    return ring.at(Math.floor(nowMs / DAY_STEP_MS));
  }

  /**
   * Takes a sample and records the usage since the previous sample. The first call records nothing.
   */
  async look(wallMs: number, atMs: number = performance.now()): Promise<void> {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const before = this.#before;
    const card = cardWith(this.#options.address());
    const machine = machineCounters(atMs, card);
    const containers = new Map<string, Counters>();
    const sums = new Map<string, Record<DayKind, number>>();
    for (const { Id, Created, Labels } of await this.#containers(signal)) {
      const service = Labels?.[LABEL.serviceId] ?? "";
      const stats = await engineGet<ContainerStats>(
        this.#engine,
        `/containers/${Id}/stats?stream=false&one-shot=true`,
        signal,
      ).catch(() => undefined);
      const known = before?.containers.get(Id);
      const now = stats ? countersOf(stats, atMs) : known;
      if (now) containers.set(Id, now);
      // If a container was created after the last measurement, use 0 as its previous counters. Skip
      // any other container that has no previous counters.
      const isNew = before !== undefined && Created * 1000 >= before.wallMs;
      const from = known ?? (isNew ? zero(before.machine.atMs) : undefined);
      if (service === "" || !stats || !now || !from) continue;
      const used = rates(from, now);
      const sum = sums.get(service) ?? { Cpu: 0, Memory: 0, Received: 0, Sent: 0, Disk: 0 };
      sums.set(service, sum);
      sum.Memory += memoryOf(stats);
      for (const kind of ["Cpu", "Received", "Sent", "Disk"] as const) sum[kind] += used[kind];
    }
    this.#before = { wallMs, machine, card, containers };
    if (!before) return;
    // Round to the nearest step, because the timer can fire slightly early.
    const step = Math.round(wallMs / DAY_STEP_MS);
    const { free, total } = disk(this.#options.folder);
    const own = rates(before.machine, machine);
    // Record no traffic if the node's address has moved to another network card, because the two
    // cards' counters cannot be compared.
    const traffic = card !== undefined && card === before.card ? {} : { Received: -1, Sent: -1 };
    this.#node.set(step, { ...own, ...traffic, Memory: usedMemory(), Disk: total - free });
    for (const [service, sum] of sums) this.#ringOf(service, step)?.set(step, sum);
  }

  #ringOf(service: string, step: number): Ring | undefined {
    const known = this.#services.get(service);
    if (known) return known;
    for (const [id, { last }] of this.#services) {
      if (last <= step - DAY_STEPS) this.#services.delete(id);
    }
    if (this.#services.size >= MAX_SERVICES) return undefined;
    const ring = new Ring();
    this.#services.set(service, ring);
    return ring;
  }

  async #containers(signal: AbortSignal) {
    const path = `/containers/json?${filtersQuery({ label: [LABEL.serviceId] })}`;
    const found = await engineGet<ListedContainer[]>(this.#engine, path, signal);
    return found.slice(0, MAX_CONTAINERS);
  }
}

const zero = (atMs: number): Counters => ({ atMs, cpuNs: 0, received: 0, sent: 0, io: 0 });

function countersOf({ cpu_stats, networks, blkio_stats }: ContainerStats, atMs: number): Counters {
  const cards = Object.values(networks ?? {});
  const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0);
  return {
    atMs,
    cpuNs: cpu_stats?.cpu_usage?.total_usage ?? 0,
    received: sum(cards.map(({ rx_bytes }) => rx_bytes)),
    sent: sum(cards.map(({ tx_bytes }) => tx_bytes)),
    io: sum(
      (blkio_stats?.io_service_bytes_recursive ?? [])
        .filter(({ op }) => /^(read|write)$/i.test(op)).map(({ value }) => value),
    ),
  };
}

/** Usage per second. A counter that has decreased is assumed to have been reset to 0. */
function rates(before: Counters, now: Counters): Omit<Figures, "Memory"> {
  const seconds = Math.max(1, (now.atMs - before.atMs) / 1000);
  const rate = (kind: "cpuNs" | "received" | "sent" | "io") =>
    Math.max(0, now[kind] < before[kind] ? now[kind] : now[kind] - before[kind]) / seconds;
  return { Cpu: rate("cpuNs"), Received: rate("received"), Sent: rate("sent"), Disk: rate("io") };
}

/** The kernel counts CPU time in hundredths of a second. */
const TICK_NS = 10_000_000;

function machineCounters(atMs: number, card: string | undefined): Counters {
  const [, user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = textOrEmpty("/proc/stat")
    .split("\n", 1)[0]!.split(/\s+/).map(Number);
  const bytes = (which: string) =>
    card === undefined
      ? 0
      : Number(textOrEmpty(`/sys/class/net/${card}/statistics/${which}_bytes`));
  return {
    atMs,
    cpuNs: (user + nice + system + irq + softirq) * TICK_NS,
    received: bytes("rx"),
    sent: bytes("tx"),
    io: 0,
  };
}

function usedMemory(): number {
  const text = textOrEmpty("/proc/meminfo");
  const kib = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(text)?.[1] ?? 0);
  return (kib("MemTotal") - kib("MemAvailable")) * 1024;
}
