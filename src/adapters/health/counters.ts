/** Reads the counters of the machine and of its tasks' containers. */
import type { ContainerStats } from "../../model/containers/container_stats.ts";
import type { DayKind } from "../../model/metrics/day_steps.ts";
import { type EngineApi, engineGet, filtersQuery } from "../docker/engine.ts";
import type { ListedContainer } from "../docker/inspection.ts";
import { LABEL } from "../docker/labels.ts";
import { textOrEmpty } from "../host/maybe_file.ts";

const MAX_CONTAINERS = 500;

export type Figures = Readonly<Record<DayKind, number>>;

/** Cumulative counters for the machine or a container. A restart resets them. */
export interface Counters {
  /** Monotonic time. */
  readonly atMs: number;
  readonly cpuNs: number;
  readonly received: number;
  readonly sent: number;
  /** Bytes that a container has read and written; 0 for the machine. */
  readonly io: number;
}

export interface Look {
  /** Wall-clock time, to compare with the engine's timestamps. */
  readonly wallMs: number;
  readonly machine: Counters;
  /** The network card with the node's address. */
  readonly card: string | undefined;
  readonly containers: ReadonlyMap<string, Counters>;
}

export const zero = (atMs: number): Counters => ({ atMs, cpuNs: 0, received: 0, sent: 0, io: 0 });

export function countersOf(
  { cpu_stats, networks, blkio_stats }: ContainerStats,
  atMs: number,
): Counters {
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
export function rates(before: Counters, now: Counters): Omit<Figures, "Memory"> {
  const seconds = Math.max(1, (now.atMs - before.atMs) / 1000);
  const rate = (kind: "cpuNs" | "received" | "sent" | "io") =>
    Math.max(0, now[kind] < before[kind] ? now[kind] : now[kind] - before[kind]) / seconds;
  return { Cpu: rate("cpuNs"), Received: rate("received"), Sent: rate("sent"), Disk: rate("io") };
}

/** The kernel counts CPU time in hundredths of a second. */
const TICK_NS = 10_000_000;

export function machineCounters(atMs: number, card: string | undefined): Counters {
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

export function usedMemory(): number {
  const text = textOrEmpty("/proc/meminfo");
  const kib = (name: string) => Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(text)?.[1] ?? 0);
  return (kib("MemTotal") - kib("MemAvailable")) * 1024;
}

export async function taskContainers(
  engine: EngineApi,
  signal: AbortSignal,
): Promise<ListedContainer[]> {
  const path = `/containers/json?${filtersQuery({ label: [LABEL.serviceId] })}`;
  return (await engineGet<ListedContainer[]>(engine, path, signal)).slice(0, MAX_CONTAINERS);
}

/** Undefined if the container has ended, or the engine does not answer. */
export const statsOf = (
  engine: EngineApi,
  id: string,
  signal: AbortSignal,
): Promise<ContainerStats | undefined> =>
  engineGet<ContainerStats>(engine, `/containers/${id}/stats?stream=false&one-shot=true`, signal)
    .catch(() => undefined);
