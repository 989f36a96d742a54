/**
 * Watches what programs write, without the code under test. Data has one writer, no program gets
 * the data of a newer version, and no more writes are lost than the event allows.
 */
import {
  contains,
  entriesOf,
  type Entry,
  type History,
  type Program,
  titleOf,
} from "../data/history.ts";
import type { Machine, Surroundings } from "./machine.ts";
import { updateJobOf } from "@/src/features/updates/job/model/update.ts";

const appOfService = (service: string): string => service.split("_")[0]!;

/** The number in the tag of the program's image. */
const versionOf = ({ task }: Program): number =>
  parseInt(task!.Spec.ContainerSpec!.Image!.split(":")[1]!);

/** Whether a restore has put `found` in place after the last write of `latest`. */
const isRestoredSince = (latest: History, found: History): boolean =>
  entriesOf(found).some((entry) => entry.arrival === "restore" && !contains(latest, entry));

export class Writes {
  /** By volume or folder, the data as its last program has left it. */
  readonly #latest = new Map<string, History>();
  readonly #allowedMs = new Map<string, number>();
  /** By app, the time to which a person has asked to take its data back. */
  readonly #returnsToMs = new Map<string, number>();
  /** The services that visitors cannot reach, as during a safe update. */
  readonly #closed = new Set<string>();
  readonly #closedSince = new WeakMap<Program, number>();
  /** The writes that no visitor has made. */
  readonly #unconfirmed = new WeakSet<Entry>();

  constructor(private readonly world: Surroundings) {
    world.managers.truth.onApply((changes) => {
      for (const { table, object } of changes) {
        if (table !== "service") continue;
        this.#setClosed(object.Spec.Name!, object.Hold === "closed" || object.Hold === "stopped");
      }
    }, ["service"]);
  }

  /** From now on, a start of the app may lose the writes of this much time. */
  allowLoss(app: string, ms: number): void {
    this.#allowedMs.set(app, ms);
  }

  /** A restore or a rollback may drop the app's writes since `toMs`. A failover may not. */
  allowReturn(app: string, toMs: number): void {
    this.#returnsToMs.set(app, toMs);
  }

  allowNoLoss(app: string): void {
    this.#allowedMs.delete(app);
    this.#returnsToMs.delete(app);
  }

  /** A person gives the app's data up, or replaces it. */
  forget(app: string): void {
    for (const name of this.#latest.keys()) if (name.includes(app)) this.#latest.delete(name);
  }

  checkStart(program: Program, machine: Machine): void {
    const { world } = this;
    const title = titleOf(program);
    const app = appOfService(program.service);
    for (const [name, { history }] of program.dirs) {
      if (machine.hasDeadDisk) return world.fail(`${title} starts on a dead disk`);
      const parts = updateJobOf(world.managers.truth, app)?.Before.Parts ?? [];
      const isAway = parts.some(({ Name, NodeID }) => Name === name && NodeID !== machine.id);
      if (isAway) return world.fail(`${title} is on trial without its checkpoint`);
      const other = this.#programs().find(({ dirs }) => dirs.has(name));
      if (other) return world.fail(`two writers: ${title} and ${titleOf(other)} use ${name}`);
      const writer = entriesOf(history).find((entry) => entry.writer)?.writer;
      if (writer && versionOf(writer) > versionOf(program)) {
        return world.fail(`${title} starts on the data of a newer version`);
      }
      const latest = this.#latest.get(name);
      const returnsToMs = isRestoredSince(latest, history) ? this.#returnsToMs.get(app) : undefined;
      if (returnsToMs !== undefined && writer && versionOf(writer) < versionOf(program)) {
        return world.fail(`${title} starts on the restored data of an older version`);
      }
      const lostMs = this.#timeLost(latest, history, returnsToMs);
      const allowedMs = this.#allowedMs.get(app) ?? 0;
      if (lostMs <= allowedMs) continue;
      return world.fail(`${title} loses ${lostMs} ms of writes to ${name}, not ${allowedMs} ms`);
    }
  }

  noteEnd(program: Program): void {
    this.#noteUnconfirmed(program);
    for (const [name, { history }] of program.dirs) this.#latest.set(name, history);
  }

  #setClosed(service: string, isClosed: boolean): void {
    if (this.#closed.has(service) === isClosed) return;
    for (const program of this.#programs()) {
      if (program.service !== service) continue;
      this.world.machines.find(({ name }) => name === program.machine)!.disk.write([program]);
      if (isClosed) this.#closedSince.set(program, this.world.time.now());
      this.#noteUnconfirmed(program);
    }
    if (isClosed) this.#closed.add(service);
    else this.#closed.delete(service);
  }

  #programs(): Program[] {
    return this.world.machines.flatMap(({ disk }) => [...disk.programs.values()]);
  }

  #noteUnconfirmed(program: Program): void {
    if (!this.#closed.has(program.service)) return;
    const sinceMs = this.#closedSince.get(program) ?? -Infinity;
    for (const { history } of program.dirs.values()) {
      for (const entry of entriesOf(history)) {
        if (entry.writer !== program || entry.atMs <= sinceMs) break;
        this.#unconfirmed.add(entry);
      }
    }
  }

  /**
   * For how long programs have confirmed the writes that `latest` has and `found` lacks.
   * @param untilMs later writes do not count
   */
  #timeLost(latest: History, found: History, untilMs = Infinity): number {
    const kept = new Set(entriesOf(found));
    let ms = 0;
    for (const entry of entriesOf(latest)) {
      if (kept.has(entry)) break;
      if (!entry.writer || this.#unconfirmed.has(entry) || entry.atMs > untilMs) continue;
      ms += entry.atMs - Math.max(entry.before?.atMs ?? 0, entry.writer.startedMs);
    }
    return ms;
  }
}
