import { untilBeat } from "../../base/clock.ts";
import { kindOf, messageOf } from "../../base/errors.ts";
import { dueTakeOvers } from "../../core/volumes/take_overs.ts";
import type { VolumeWork } from "./work.ts";

const LOOK_EVERY_MS = 5_000;

/**
 * Replaces lost data with its copies. The decision is stored first, for all of a task's data at
 * once. Then the node puts the copies in place, so a new leader can finish a take-over.
 */
export class TakeOvers {
  readonly #work: VolumeWork;
  readonly #busy = new Set<string>();

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  start(signal: AbortSignal): void {
    const { store, clock } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      const isDecided = changes.some(({ table, object }) =>
        table === "volume" && object.Places.some(({ Adopting }) => Adopting)
      );
      if (isDecided) this.#finish(signal);
    }, ["volume"]);
    let cancel = () => {};
    const regularly = () => {
      this.#decide();
      this.#finish(signal);
      cancel = clock.after(untilBeat(clock, LOOK_EVERY_MS), regularly);
    };
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancel();
    }, { once: true });
    cancel = clock.after(LOOK_EVERY_MS, regularly);
  }

  #decide(): void {
    const { store, clock, perform } = this.#work.options;
    for (const { set: { names: [name = ""] }, nodeId } of dueTakeOvers(store, clock.now())) {
      this.#once(
        `${nodeId} ${name}`,
        () => perform("volume.take-over", { name, nodeId, isDue: true }),
      );
    }
  }

  /** Has each node put the copies in place that were chosen. One take-over has one `LostAt`. */
  #finish(signal: AbortSignal): void {
    const { store } = this.#work.options;
    const open = [...store.all("volume")].sort((a, b) => a.ID < b.ID ? -1 : 1).flatMap((volume) =>
      volume.Places.filter(({ Adopting, NodeID }) =>
        Adopting && store.get("node", NodeID)?.Status.State === "ready"
      ).map(({ NodeID, FromCopy }) => ({ name: volume.ID, nodeId: NodeID, at: FromCopy?.LostAt }))
    );
    for (const [key, set] of Map.groupBy(open, ({ nodeId, at }) => `${nodeId} ${at}`)) {
      this.#once(key, () => this.#adopt(set[0]!.nodeId, set.map(({ name }) => name), signal));
    }
  }

  async #adopt(nodeId: string, names: readonly string[], signal: AbortSignal): Promise<void> {
    const { perform } = this.#work.options;
    try {
      for (const name of names) {
        await this.#work.ask(nodeId, "volume-adopt", { name, store: "copies" }, signal);
      }
    } catch (error) {
      // After any other failure, the next look tries again.
      if (kindOf(error) !== "not-found") throw error;
      const problem = `the copy did not take over: ${messageOf(error)}`;
      return void await perform("volume.taken-over", { names, nodeId, problem });
    }
    await perform("volume.taken-over", { names, nodeId });
  }

  #once(key: string, act: () => Promise<unknown>): void {
    if (this.#busy.has(key)) return;
    this.#busy.add(key);
    act().catch((error: unknown) =>
      this.#work.options.logger.log("warn", "a copy did not take over", { error: messageOf(error) })
    ).finally(() => this.#busy.delete(key));
  }
}
