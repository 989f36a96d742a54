import { gunzipSync, gzipSync } from "node:zlib";
import { addMemory, memoryOf } from "../../model/containers/container_stats.ts";
import { DayFigures } from "../../model/metrics/day_figures.ts";
import { DAY_KINDS, DAY_STEP_MS, DAY_STEPS, type DayKind } from "../../model/metrics/day_steps.ts";
import { decode, map, obj } from "../../model/json.ts";
import type { EngineApi } from "../docker/engine.ts";
import { LABEL } from "../docker/labels.ts";
import {
  type Counters,
  countersOf,
  type Figures,
  type Look,
  machineCounters,
  rates,
  statsOf,
  taskContainers,
  usedMemory,
  zero,
} from "./counters.ts";
import { cardWith, disk } from "./machine.ts";

/** The figures of one service take 11.5 KB of memory, so this limit caps the total at 2.3 MB. */
const MAX_SERVICES = 200;
/** The figures go to the disk once an hour, which spares SD cards. */
const SAVE_STEPS = 12;
const TIMEOUT_MS = 60_000;

type Sample = Record<Exclude<DayKind, "Memory">, number> & { Memory: number | undefined };

const SavedDay = obj({ Node: DayFigures, Services: map(DayFigures) });

/** The last day's figures of one node or service, in a ring of fixed size. */
class Ring {
  readonly #values = new Float64Array(DAY_KINDS.length * DAY_STEPS).fill(-1);
  last = 0;

  set(step: number, figures: Sample): void {
    // If samples were missed since the last call, their slots in the ring still hold yesterday's
    // figures. Clear those slots.
    for (let gap = Math.max(this.last + 1, step - DAY_STEPS + 1); gap < step; gap++) {
      this.#write(gap, undefined);
    }
    this.#write(step, figures);
    this.last = step;
  }

  load({ Step, ...day }: DayFigures): Ring {
    for (let i = 0; i < DAY_STEPS; i++) {
      const figures = Object.fromEntries(DAY_KINDS.map((kind) => [kind, day[kind][i] ?? -1]));
      this.set(Step - DAY_STEPS + 1 + i, figures as Figures);
    }
    return this;
  }

  #write(step: number, figures: Sample | undefined): void {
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

/**
 * Samples the resource usage of this machine and its services every five minutes, and keeps the
 * samples for a day. It saves them every hour and at its end, so a power cut loses an hour at most.
 */
export class DayRecorder {
  readonly #engine: EngineApi;
  readonly #options: { readonly folder: string; readonly address: () => string };
  readonly #node = new Ring();
  readonly #services = new Map<string, Ring>();
  #before: Look | undefined;
  /** The number of samples that the file lacks. */
  #unsaved = 0;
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
    try {
      const text = new TextDecoder().decode(gunzipSync(Deno.readFileSync(this.#file)));
      const { Node, Services } = decode(SavedDay, JSON.parse(text), "day");
      this.#node.load(Node);
      for (const [id, day] of Object.entries(Services)) {
        this.#services.set(id, new Ring().load(day));
      }
    } catch {
      // Without a sound file, the charts begin again.
    }
  }

  get #file(): string {
    return `${this.#options.folder}/day.json.gz`;
  }

  get lastLook(): Look | undefined {
    return this.#before;
  }

  #save(): void {
    if (this.#unsaved === 0) return;
    this.#unsaved = 0;
    const Services = Object.fromEntries(
      [...this.#services].map(([id, ring]) => [id, ring.at(ring.last)]),
    );
    const text = JSON.stringify({ Node: this.#node.at(this.#node.last), Services });
    try {
      Deno.writeFileSync(`${this.#file}.new`, gzipSync(text, { level: 1 }), { mode: 0o600 });
      Deno.renameSync(`${this.#file}.new`, this.#file);
    } catch {
      // A full disk has its own problem, and the figures stay in memory.
    }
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
    this.#save();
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
    const sums = new Map<string, Sample>();
    for (const { Id, Created, Labels } of await taskContainers(this.#engine, signal)) {
      const service = Labels?.[LABEL.serviceId] ?? "";
      const stats = await statsOf(this.#engine, Id, signal);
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
      sum.Memory = addMemory(sum.Memory, memoryOf(stats));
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
    if (++this.#unsaved >= SAVE_STEPS) this.#save();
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
}
