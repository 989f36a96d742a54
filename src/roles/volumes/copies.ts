import { untilBeat } from "../../base/clock.ts";
import { messageOf } from "../../base/errors.ts";
import { dueCopies, unwantedCopies } from "../../core/volumes/copies.ts";
import type { DueCopy } from "../../core/volumes/copies.ts";
import { nodeName } from "../../model/node.ts";
import { timeText } from "../../model/meta.ts";
import type { VolumeWork } from "./work.ts";

const LOOK_EVERY_MS = 5_000;
/** No new copy starts while this many operations (copies, takeovers and removals) are running. */
const MAX_COPYING = 2;
/**
 * Pause after the first failed copy. The pause doubles with each further failure. Its upper limit
 * is one minute or the volume's copy interval, whichever is longer.
 */
const FIRST_RETRY_MS = 10_000;
const RETRY_MS = 60_000;
const MAX_FAILURES = 1_000;
/** If a copy pass takes longer than this, another pass runs before the containers are frozen. */
const LONG_MS = 3_000;

/**
 * Keeps copies of volumes on other nodes. If a volume's data is lost, one of the copies replaces
 * the lost data.
 */
export class VolumeCopies {
  readonly #work: VolumeWork;
  readonly #busy = new Set<string>();
  readonly #failed = new Map<string, { readonly pauseMs: number; readonly untilMs: number }>();

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  start(signal: AbortSignal): void {
    const { clock } = this.#work.options;
    let cancel = () => {};
    const regularly = () => {
      this.#look(signal);
      cancel = clock.after(untilBeat(clock, LOOK_EVERY_MS), regularly);
    };
    signal.addEventListener("abort", () => cancel(), { once: true });
    cancel = clock.after(LOOK_EVERY_MS, regularly);
  }

  #look(signal: AbortSignal): void {
    const { store, clock } = this.#work.options;
    for (const { volume, nodeId } of unwantedCopies(store)) {
      this.#once(`${volume} drop`, () => this.#drop(volume, nodeId, signal));
    }
    for (const copy of dueCopies(store, clock.now())) {
      if (this.#busy.size >= MAX_COPYING) return;
      const key = `${copy.names[0]!} ${copy.to}`;
      if ((this.#failed.get(key)?.untilMs ?? 0) > clock.monotonic()) continue;
      this.#once(copy.names[0]!, () => this.#copy(copy, key, signal));
    }
  }

  #once(volume: string, act: () => Promise<void>): void {
    if (this.#busy.has(volume)) return;
    this.#busy.add(volume);
    act().catch((error: unknown) =>
      this.#work.options.logger.log("warn", "a volume was not copied", {
        volume,
        error: messageOf(error),
      })
    ).finally(() => this.#busy.delete(volume));
  }

  /**
   * First copies the data while the tasks are running, then freezes the containers and copies the
   * remaining changes. The copy is therefore crash-consistent, like a disk after a power cut.
   */
  async #copy({ names: [name = ""], from, to }: DueCopy, key: string, signal: AbortSignal) {
    const { clock, perform, store } = this.#work.options;
    const both = { name, from, to, store: "copies" } as const;
    const everyMs = store.get("volume", name)?.CopyPlan?.EveryMs ?? 0;
    try {
      const beganMs = clock.monotonic();
      const { bytes, total } = await this.#work.transfer(
        { ...both, quiet: "use", first: true },
        signal,
      );
      if (clock.monotonic() - beganMs > LONG_MS) {
        await this.#work.transfer({ ...both, quiet: "use" }, signal);
      }
      const At = timeText(clock.now());
      await this.#work.transfer({ ...both, quiet: "freeze" }, signal);
      await this.#work.ask(to, "volume-keep", { name }, signal);
      const copy = { NodeID: to, From: from, At, Bytes: Math.max(total, bytes) };
      this.#failed.delete(key);
      await perform("volume.copied", { name, copy });
    } catch (error) {
      if (signal.aborted) return;
      if (this.#failed.size >= MAX_FAILURES) this.#failed.clear();
      // Wait before the next attempt, because each attempt can freeze containers for a while.
      const pauseMs = Math.min(
        2 * (this.#failed.get(key)?.pauseMs ?? FIRST_RETRY_MS / 2),
        Math.max(RETRY_MS, everyMs),
      );
      this.#failed.set(key, { pauseMs, untilMs: clock.monotonic() + pauseMs });
      const node = store.get("node", to);
      const problem = `no copy on ${node ? nodeName(node) : to}: ${messageOf(error)}`;
      await perform("volume.copied", { name, problem });
    }
  }

  async #drop(name: string, nodeId: string, signal: AbortSignal): Promise<void> {
    await this.#work.ask(nodeId, "volume-drop", { name, store: "copies" }, signal);
    await this.#work.options.perform("volume.copied", { name, lost: nodeId });
  }
}
