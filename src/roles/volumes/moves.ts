import { sleep } from "../../base/clock.ts";
import { compareText } from "../../base/compare_text.ts";
import { NS_PER_MS } from "../../base/duration.ts";
import { FleetError, kindOf, messageOf } from "../../base/errors.ts";
import { isTemporary, retry } from "../../base/retry.ts";
import type { Task } from "../../model/task.ts";
import { dataNames } from "../../model/task_data.ts";
import type { VolumeMove } from "../../model/volume.ts";
import { noteFailure } from "./work.ts";
import type { Transferred, VolumeWork } from "./work.ts";

/**
 * Maximum number of concurrent moves in the cluster. Further moves wait in the store, without a
 * time limit, while their tasks keep running.
 */
const MAX_MOVING = 8;
/**
 * Maximum number of copy passes while the tasks are still running. No further pass follows one that
 * took less than `SHORT_PASS_MS`, because little is then left to copy after the tasks stop.
 */
const MAX_PASSES = 4;
const SHORT_PASS_MS = 3_000;
/** Maximum attempts per step of a move. An interrupted copy pass resumes where it stopped. */
const MAX_ATTEMPTS = 10;
const RETRY_MS = 2_000;
const PROGRESS_MS = 2_000;
/** How long tasks may take to stop, in addition to their service's grace period. */
const STOP_MS = 60_000;
const STOP_LOOK_MS = 100;
/**
 * The target node pulls the tasks' images before the tasks are stopped. These constants limit the
 * number of images and the total time for the pulls.
 */
const MAX_IMAGES = 10;
const IMAGE_TIMEOUT_MS = 10 * 60_000;

interface Running {
  readonly move: VolumeMove;
  /** The volumes that move together. */
  readonly names: readonly string[];
  /** Aborted when the move is cancelled, or this manager no longer leads. */
  readonly signal: AbortSignal;
  /** Aborted only when this manager no longer leads. */
  readonly group: AbortSignal;
  /**
   * Call this before recording the end of the move in the store. Otherwise that write would look
   * like a cancellation and abort `signal`.
   */
  readonly over: () => void;
}

/** Sorts moves whose tasks are stopped first, and then the oldest first. */
function compareTurns(a: VolumeMove, b: VolumeMove): number {
  return Number(b.Phase === "switch") - Number(a.Phase === "switch") ||
    compareText(a.StartedAt, b.StartedAt) || compareText(a.ID, b.ID);
}

/** Carries out the volume moves that the store lists. A new leader resumes unfinished moves. */
export class VolumeMoves {
  readonly #work: VolumeWork;
  /** The abort controller of each running move, keyed by move id. */
  readonly #running = new Map<string, AbortController>();

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  start(signal: AbortSignal): void {
    const { store } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      const matters = changes.some(({ table, object }) =>
        table === "volume" || (table === "node" && this.#isLost(object.ID))
      );
      if (matters) this.#look(signal);
    }, ["volume", "node"]);
    signal.addEventListener("abort", () => {
      unsubscribe();
      for (const running of this.#running.values()) running.abort();
    }, { once: true });
    this.#look(signal);
  }

  /** Aborts cancelled moves, and starts waiting moves while there is room. */
  #look(group: AbortSignal): void {
    if (group.aborted) return;
    const moves = new Map<string, { move: VolumeMove; names: string[] }>();
    for (const { ID: name, Move: move } of this.#work.options.store.all("volume")) {
      if (move) moves.set(move.ID, { move, names: [...moves.get(move.ID)?.names ?? [], name] });
    }
    for (const [id, running] of this.#running) if (!moves.has(id)) running.abort();
    const waiting = [...moves.values()].filter(({ move }) => !this.#running.has(move.ID));
    for (const { move, names } of waiting.sort((a, b) => compareTurns(a.move, b.move))) {
      if (this.#running.size < MAX_MOVING || this.#isUrgent(move)) {
        this.#begin(move, names.sort(), group);
      }
    }
  }

  /**
   * Whether the move's service is down, so that the move must not wait for its turn. Either an
   * earlier leader has stopped the tasks, or the node with the data is lost. In the second case the
   * move must fail soon, because no copy can take over while a volume is moving.
   */
  #isUrgent({ Phase, From }: VolumeMove): boolean {
    return Phase === "switch" || this.#isLost(From);
  }

  #isLost(nodeId: string): boolean {
    return (this.#work.options.store.get("node", nodeId)?.Status.State ?? "down") === "down";
  }

  #begin(move: VolumeMove, names: readonly string[], group: AbortSignal): void {
    const { ID: id } = move;
    const running = new AbortController();
    const over = () => void this.#running.set(id, new AbortController());
    this.#running.set(id, running);
    this.#move({ move, names, signal: running.signal, group, over })
      .catch((error: unknown) => this.#giveUp(id, error, running.signal))
      .catch(async (error: unknown) => {
        noteFailure(this.#work.options, "the end of a move was not stored", error);
        // The move is still in the store, so it runs again. The pause prevents a tight loop while
        // the managers refuse writes. It is short, because the move's tasks may be stopped.
        await sleep(this.#work.options.clock, RETRY_MS, group).catch(() => {});
      })
      .finally(() => {
        this.#running.delete(id);
        this.#look(group);
      });
  }

  async #giveUp(id: string, error: unknown, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    await this.#work.options.perform("volume.moved", { id, result: { Problem: messageOf(error) } });
  }

  async #move(running: Running): Promise<void> {
    const { move, names, signal, group, over } = running;
    const { clock, perform } = this.#work.options;
    const { ID: id, From: from, To: to } = move;
    let sent = 0;
    /**
     * The volumes that were not in use when their copy finished, as a map from name to labels.
     * These volumes skip the final copy pass if source and target turn out to be identical.
     */
    const whole = new Map<string, Transferred["labels"]>();
    if (move.Phase === "copy") {
      for (const name of names) {
        const copied = await this.#copy(name, sent, running);
        sent += copied.bytes;
        if (copied.isQuiet) whole.set(name, copied.labels);
      }
      await this.#fetchImages(running);
    }
    const isStopped = move.Phase === "switch";
    if (!isStopped && !await perform("volume.progress", { id, move: { Phase: "switch" } })) return;
    const beganMs = this.#work.pauseBeganMs(names[0]!);
    const giveUpMs = clock.monotonic() + STOP_MS + this.#graceMs(running);
    let last = 0;
    const labels = new Map<string, Transferred["labels"]>();
    for (const name of names) {
      const both = { name, from, to, store: "incoming", quiet: "unused" } as const;
      const isWhole = whole.has(name) &&
        await this.#work.transfer({ ...both, compare: true }, signal).then(() => true, () => false);
      if (isWhole) {
        labels.set(name, whole.get(name)!);
        continue;
      }
      const result = await this.#patiently(
        signal,
        () => this.#whenUnused(signal, giveUpMs, () => this.#work.transfer(both, signal)),
      );
      await this.#work.transfer({ ...both, compare: true }, signal);
      labels.set(name, result.labels);
      last += result.bytes;
    }
    for (const name of names) {
      const query = { name, store: "incoming", labels: JSON.stringify(labels.get(name)) };
      await this.#patiently(
        signal,
        () =>
          this.#whenUnused(
            signal,
            giveUpMs,
            () => this.#work.ask(to, "volume-adopt", query, signal),
          ),
      );
    }
    const result = {
      PauseMs: Math.max(0, clock.now() - beganMs),
      Bytes: sent + last,
      LastBytes: last,
    };
    over();
    if (!await perform("volume.moved", { id, result })) return;
    for (const name of names) {
      await this.#removeOld(name, move, group).catch((error: unknown) =>
        noteFailure(this.#work.options, "the old data of a moved volume stays", error)
      );
    }
  }

  /**
   * Copies a volume in several passes while tasks use it. Stops as soon as a pass finishes quickly,
   * after `MAX_PASSES` passes, or when no task uses the volume.
   */
  async #copy(
    name: string,
    before: number,
    running: Running,
  ): Promise<Pick<Transferred, "bytes" | "labels"> & { readonly isQuiet: boolean }> {
    const { move: { ID: id, From: from, To: to }, signal } = running;
    const { clock, perform } = this.#work.options;
    let sent = 0;
    let reportedMs = 0;
    const report = (bytes: number, total: number) => {
      if (clock.monotonic() - reportedMs < PROGRESS_MS) return;
      reportedMs = clock.monotonic();
      const now = { Bytes: before + sent + bytes, Total: before + total };
      perform("volume.progress", { id, move: now }).catch(() => {});
    };
    const both = { name, from, to, store: "incoming", quiet: "use" } as const;
    for (let pass = 1;; pass++) {
      const beganMs = clock.monotonic();
      const { bytes, labels, strangers } = await this.#patiently(
        signal,
        () => this.#work.transfer({ ...both, first: pass === 1 }, signal, report),
      );
      if (strangers.length > 0) {
        throw new FleetError(
          "conflict",
          `container ${
            strangers[0]
          }, which belongs to no service, uses volume ${name}: stop it first`,
        );
      }
      sent += bytes;
      const isQuiet = this.#tasksWith(name, from).length === 0;
      const isShort = clock.monotonic() - beganMs < SHORT_PASS_MS;
      if (isQuiet || isShort || pass >= MAX_PASSES) return { bytes: sent, labels, isQuiet };
    }
  }

  /**
   * Removes the old data from the source, after making sure that the target has flushed the data to
   * disk.
   */
  async #removeOld(name: string, move: VolumeMove, signal: AbortSignal): Promise<void> {
    await this.#work.ask(move.To, "volume-flush", { name }, signal);
    // Check again: the flush can take minutes, and meanwhile a user may have moved the volume back
    // or used it on the source.
    if (!this.#isOld(name, move)) return;
    await this.#work.ask(move.From, "volume-remove", { name }, signal);
  }

  /**
   * Whether the data on the source is obsolete: since this move, the volume has not been moved
   * again, and no task or job has used it on the source.
   */
  #isOld(name: string, { ID: id, From: from }: VolumeMove): boolean {
    const volume = this.#work.options.store.get("volume", name);
    const { LastMove: last, Move, Job, Places = [] } = volume ?? {};
    return last?.ID === id && !Move && Job?.NodeID !== from &&
      !Places.some(({ NodeID, UsedAt = "" }) => NodeID === from && UsedAt > last.At);
  }

  #tasksWith(name: string, nodeId: string): Task[] {
    return [...this.#work.options.store.tasksOfNode(nodeId)].filter((task) =>
      task.Status.State === "running" && dataNames(task).includes(name)
    );
  }

  /** The longest grace period of the tasks that use the volumes, in milliseconds. */
  #graceMs({ names, move }: Running): number {
    const tasks = names.flatMap((name) =>
      [move.From, move.To].flatMap((id) => [...this.#work.options.store.tasksOfNode(id)])
        .filter((task) => dataNames(task).includes(name))
    );
    return Math.max(
      0,
      ...tasks.map(({ Spec }) => (Spec.ContainerSpec?.StopGracePeriod ?? 0) / NS_PER_MS),
    );
  }

  /**
   * Makes the target node pull the images of all tasks that use the moving volumes. The tasks can
   * then start on the target as soon as the move is done.
   */
  async #fetchImages({ names, move: { From, To }, signal }: Running): Promise<void> {
    const specs = names.flatMap((name) => this.#tasksWith(name, From))
      .map(({ Spec }) => Spec.ContainerSpec);
    const limit = AbortSignal.any([signal, AbortSignal.timeout(IMAGE_TIMEOUT_MS)]);
    for (const spec of specs.slice(0, MAX_IMAGES)) {
      const auth = spec?.PullOptions?.RegistryAuth;
      const query = { image: spec?.Image ?? "", ...(auth === undefined ? {} : { auth }) };
      // Only log the failure: the task itself will report why its image is missing.
      await this.#work.ask(To, "volume-image", query, limit).catch((error: unknown) =>
        noteFailure(this.#work.options, "the target of a move cannot get an image", error)
      );
    }
  }

  /**
   * Retries `act` while it fails with `conflict`, which means that a container still uses the data.
   * Gives up at `giveUpMs`.
   */
  async #whenUnused<T>(signal: AbortSignal, giveUpMs: number, act: () => Promise<T>): Promise<T> {
    const { clock } = this.#work.options;
    for (;;) {
      try {
        return await act();
      } catch (error) {
        if (kindOf(error) !== "conflict" || clock.monotonic() > giveUpMs) throw error;
      }
      await sleep(clock, STOP_LOOK_MS, signal);
    }
  }

  #patiently<T>(signal: AbortSignal, act: () => Promise<T>): Promise<T> {
    const { clock } = this.#work.options;
    return retry(act, {
      clock,
      isWorthRetry: isTemporary,
      limit: { attempts: MAX_ATTEMPTS },
      pauseMs: RETRY_MS,
      signal,
    });
  }
}
