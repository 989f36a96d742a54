/**
 * The leader's loop for failovers. Every few seconds it updates the leases, and decides the
 * failovers that are due.
 */
import { untilBeat } from "@/src/base/clock.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { Random } from "@/src/base/random.ts";
import { dueFailovers, endedLosses, type Failover } from "@/src/core/data/failover/failovers.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { isReady } from "@/src/core/data/location/reach.ts";
import type { Lapse } from "@/src/model/data/lease.ts";
import type { Applied } from "@/src/model/view.ts";
import type { MachineAnswers } from "@/src/roles/manager/lost_agents.ts";
import { checkCopies } from "./check_copies.ts";
import { Lapses } from "./lease_lapses.ts";
import { hasWriter } from "./stopped_data.ts";
import { Leases } from "./leases.ts";
import type { VolumeWork } from "../../jobs/volume_work.leader.ts";
import { noteStuckFailover, runAdoptions } from "./adopt_copies.ts";

const POLL_MS = 5_000;
/** A node that is removed while it runs gets this long to stop its tasks. */
const REMOVED_MS = 5_000;

export interface FailoverOptions {
  readonly random: Random;
  onHeartbeat(listener: (nodeId: string) => void, signal: AbortSignal): void;
  /**
   * Tests whether a machine responds at an address. If absent, a machine counts as lost whenever
   * its node is down.
   */
  readonly machineAnswers?: MachineAnswers;
}

/**
 * Replaces lost data with its copies. The decision is stored first, for all of a task's data at
 * once. Then the node puts the copies in place, so a new leader can finish a failover.
 */
export class Failovers {
  readonly #work: VolumeWork;
  /** The keys of the running work, so that a poll does not start the same work twice. */
  readonly #busy = new Set<string>();
  readonly #leases: Leases;
  readonly #lapses: Lapses;
  readonly #options: FailoverOptions;
  #cancelLook: () => void = () => {};
  /** By node id, the monotonic time until which a removed node may still be stopping its tasks. */
  readonly #stopsUntil = new Map<string, number>();

  constructor(work: VolumeWork, options: FailoverOptions) {
    this.#work = work;
    this.#options = options;
    this.#leases = new Leases(work, options.random);
    this.#lapses = new Lapses(work, options.machineAnswers);
  }

  start(signal: AbortSignal): void {
    const { store, clock } = this.#work.options;
    runAdoptions(this.#work, signal);
    const unsubscribe = store.onApply((changes) => this.#onNodeChanges(changes, signal), ["node"]);
    // No earlier leader renews a lease from now on.
    for (const { ID } of store.all("node")) this.#lapses.noteSign(ID);
    this.#options.onHeartbeat((nodeId) => this.#lapses.noteSign(nodeId), signal);
    let cancel = () => {};
    const poll = () => {
      this.#runUnlessBusy("leases", () => this.#leases.round(signal));
      this.#look(signal);
      cancel = clock.after(untilBeat(clock, POLL_MS), poll);
    };
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancel();
      this.#cancelLook();
    }, { once: true });
    cancel = clock.after(POLL_MS, poll);
  }

  /** Starts the failovers that are due, and looks again if a lease ends before the next poll. */
  #look(signal: AbortSignal): void {
    this.#runUnlessBusy("lapses", async () => {
      this.#startDueFailovers(await this.#lapses.measure(signal), signal);
      this.#lookAfter(this.#lapses.untilNextLapseMs(), signal);
    });
  }

  #lookAfter(ms: number, signal: AbortSignal): void {
    if (signal.aborted || ms >= POLL_MS) return;
    this.#cancelLook();
    this.#cancelLook = this.#work.options.clock.after(Math.ceil(ms), () => this.#look(signal));
  }

  /** Begins a failover as soon as a machine has shut down, and notes the removal of running nodes. */
  #onNodeChanges(changes: readonly Applied[], signal: AbortSignal): void {
    const { clock } = this.#work.options;
    for (const { op, table, object } of changes) {
      if (table !== "node") continue;
      const hasShutDown = object.Status.State === "down" && object.Stopping === "shutdown";
      // A last copy needs no lapse, whose measurement would first wait for the silent machine.
      if (hasShutDown) clock.after(0, () => this.#startDueFailovers(new Map(), signal));
      if (op !== "remove" || object.Status.State === "down") continue;
      this.#stopsUntil.set(object.ID, clock.monotonic() + REMOVED_MS);
    }
  }

  /** @param lapses by node id, the proof that a lease has run out */
  #startDueFailovers(lapses: ReadonlyMap<string, Lapse>, signal: AbortSignal): void {
    const { store, clock, perform } = this.#work.options;
    if (signal.aborted) return;
    for (const [id, ms] of this.#stopsUntil) {
      if (ms <= clock.monotonic()) this.#stopsUntil.delete(id);
    }
    for (const failover of dueFailovers(store, clock.now(), lapses)) {
      const { set, nodeId } = failover;
      if (this.#stopsUntil.has(set.from)) continue;
      const begin = () => this.#begin(failover, lapses.get(set.from), signal);
      this.#runUnlessBusy(`${nodeId} ${set.names[0]}`, begin);
    }
    // These are earlier failovers whose lost node has now certainly stopped writing.
    for (const loss of endedLosses(store)) {
      this.#runUnlessBusy(`${loss.nodeId} ${loss.name}`, () => perform("volume.loss-ended", loss));
    }
  }

  /**
   * Asks the node first. Its copy can be gone, or have found a loss so late that this has no
   * record. After the failover, only that record names the last good copy.
   */
  async #begin(
    { set: { names, from }, nodeId }: Failover,
    lapse: Lapse | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, clock, perform } = this.#work.options;
    await checkCopies(this.#work, { nodeId, names, examines: false }, signal);
    if (await this.#mayStillWrite(from, names, signal)) return;
    const lapses = new Map(lapse ? [[from, lapse]] : []);
    const name = names[0]!;
    const isStillDue = dueFailovers(store, clock.now(), lapses)
      .some((due) => due.nodeId === nodeId && due.set.names[0] === name);
    if (isStillDue) {
      await perform("volume.take-over", { name, nodeId, isDue: true, ...(lapse && { lapse }) });
    }
  }

  /** The store counts a task as ended while its container may still stop, so a ready node is asked. */
  async #mayStillWrite(
    nodeId: string,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { store } = this.#work.options;
    const intact = names.filter((name) => !placeOn(store.get("volume", name), nodeId)?.GoneAt);
    if (!isReady(store, nodeId) || intact.length === 0) return false;
    return await hasWriter(this.#work, nodeId, intact, signal);
  }

  #runUnlessBusy(key: string, act: () => Promise<unknown>): void {
    if (this.#busy.has(key)) return;
    this.#busy.add(key);
    act()
      .catch((error: unknown) => noteStuckFailover(this.#work, messageOf(error)))
      .finally(() => this.#busy.delete(key));
  }
}
