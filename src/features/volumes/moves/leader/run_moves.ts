/**
 * Decides when the leader runs each move of data between nodes, and stores its result. A move has
 * two phases: in `copy` its tasks still run, and in `switch` they are stopped.
 */
import { sleep } from "@/src/base/clock.ts";
import { compareText } from "@/src/base/compare_text.ts";
import { messageOf } from "@/src/base/errors.ts";
import type { VolumeMove } from "@/src/model/data/volume.ts";
import { timeMs } from "@/src/model/meta.ts";
import { POLL_MS } from "../../jobs/job_link.calls.ts";
import { MovedData } from "./moved_data.ts";
import { noteFailure, type VolumeWork } from "../../jobs/volume_work.leader.ts";
import {
  copyWhileTasksRun,
  prepareMove,
  refuseOlderFiles,
  RETRY_MS,
  type RunningMove,
  switchToTarget,
} from "./move_steps.ts";
import { jobOfMove } from "../move_progress.model.ts";

/**
 * Maximum number of concurrent moves in the cluster. Further moves wait in the store, without a
 * time limit, while their tasks keep running.
 */
const MAX_MOVING = 8;
/** Carries out the volume moves that the store lists. A new leader resumes unfinished moves. */
export class VolumeMoves {
  readonly #work: VolumeWork;
  /** Has the source of a finished move set its old data aside. */
  readonly #moved: MovedData;
  /** The abort controller of each running move, keyed by move id. */
  readonly #running = new Map<string, AbortController>();
  /** The running moves that only wait for the other moves of their stack. */
  readonly #copied = new Set<string>();

  constructor(work: VolumeWork) {
    this.#work = work;
    this.#moved = new MovedData(work);
  }

  start(signal: AbortSignal): void {
    const { store } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      const matters = changes.some(({ table, object }) =>
        table === "volume" || (table === "node" && this.#isLost(object.ID))
      );
      if (matters) this.#reconcile(signal);
    }, ["volume", "node"]);
    signal.addEventListener("abort", () => {
      unsubscribe();
      for (const running of this.#running.values()) running.abort();
    }, { once: true });
    this.#moved.start(signal);
    this.#reconcile(signal);
  }

  /** Aborts cancelled moves, and starts waiting moves while there is room. */
  #reconcile(leadership: AbortSignal): void {
    if (leadership.aborted) return;
    // Volumes that move together each have a record of the same move, so they are grouped by id.
    const moves = new Map<string, { move: VolumeMove; names: string[] }>();
    for (const { ID: name, Move: move } of this.#work.options.store.all("volume")) {
      if (!move) continue;
      const earlierNames = moves.get(move.ID)?.names ?? [];
      moves.set(move.ID, { move, names: [...earlierNames, name] });
    }
    for (const [id, running] of this.#running) if (!moves.has(id)) running.abort();
    const waiting = [...moves.values()].filter(({ move }) => !this.#running.has(move.ID));
    for (const { move, names } of waiting.sort((a, b) => compareUrgency(a.move, b.move))) {
      if (this.#running.size < MAX_MOVING || this.#isUrgent(move)) {
        this.#begin(move, names.sort(), leadership);
      }
    }
  }

  /**
   * Whether the move's service is down, so that the move must not wait for its turn. Either an
   * earlier leader has stopped the tasks, or the node with the data is lost. In the second case the
   * move must fail soon, because a volume cannot fail over while it moves. The moves of a
   * stack wait for each other, so none of them waits for its turn once the first runs.
   */
  #isUrgent(move: VolumeMove): boolean {
    return move.Phase === "switch" || this.#isLost(move.From) ||
      this.#movesOfStack(move).some(({ ID }) => this.#running.has(ID));
  }

  #movesOfStack({ Stack }: VolumeMove): VolumeMove[] {
    if (Stack === undefined) return [];
    return [...this.#work.options.store.all("volume")]
      .flatMap(({ Move }) => Move?.Stack === Stack ? [Move] : []);
  }

  /** Waits until all moves of the stack have only their last changes left, or one of them fails. */
  async #whenAllCopied({ move, signal }: RunningMove): Promise<void> {
    this.#copied.add(move.ID);
    const isBehind = ({ ID, Phase }: VolumeMove) => Phase === "copy" && !this.#copied.has(ID);
    while (this.#movesOfStack(move).some(isBehind)) {
      await sleep(this.#work.options.clock, POLL_MS, signal);
    }
  }

  #isLost(nodeId: string): boolean {
    return (this.#work.options.store.get("node", nodeId)?.Status.State ?? "down") === "down";
  }

  /** Runs the move in the background, and stores its failure. */
  #begin(move: VolumeMove, names: readonly string[], leadership: AbortSignal): void {
    const { ID: id } = move;
    const running = new AbortController();
    // The move keeps its entry, so that it is not started again. But the entry gets a controller
    // that no work listens to, so that `#reconcile` aborts nothing.
    const markEnded = () => void this.#running.set(id, new AbortController());
    this.#running.set(id, running);
    const work = this.#work.of({ ID: jobOfMove(move), Kind: "move" });
    this.#move({ work, move, names, signal: running.signal, leadership, markEnded })
      .catch((error: unknown) => this.#giveUp(id, error, running.signal))
      .catch(async (error: unknown) => {
        noteFailure(this.#work.options, "the end of a move was not stored", error);
        // The move is still in the store, so it runs again. The pause prevents a tight loop while
        // the managers refuse writes. It is short, because the move's tasks may be stopped.
        await sleep(this.#work.options.clock, RETRY_MS, leadership).catch(() => {});
      })
      .finally(() => {
        this.#running.delete(id);
        this.#copied.delete(id);
        this.#reconcile(leadership);
      });
  }

  /** Stores the move's failure, unless the move was cancelled or this manager no longer leads. */
  async #giveUp(id: string, error: unknown, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    await this.#work.options.perform("volume.moved", { id, result: { Problem: messageOf(error) } });
  }

  /** Runs the phases that are left, and stores the result. */
  async #move(running: RunningMove): Promise<void> {
    const { move, names, leadership, markEnded } = running;
    const { store, clock, perform } = this.#work.options;
    const id = move.ID;
    let sent = 0;
    if (move.Phase === "copy") {
      await prepareMove(running, this.#work.options);
      sent = await copyWhileTasksRun(running);
      // The copy can have taken hours.
      await refuseOlderFiles(running);
      if (move.Stack !== undefined) await this.#whenAllCopied(running);
      // This write makes the cluster stop the tasks. Its result is false if the move has ended.
      if (!await perform("volume.progress", { id, move: { Phase: "switch" } })) return;
    }
    const stoppedMs = timeMs(store.get("volume", names[0]!)?.Move?.StoppedAt) || clock.now();
    const lastBytes = await switchToTarget(running);
    const result = {
      PauseMs: Math.max(0, clock.now() - stoppedMs),
      Bytes: sent + lastBytes,
      LastBytes: lastBytes,
    };
    markEnded();
    if (await perform("volume.moved", { id, result })) this.#moved.askSources(leadership);
  }
}

/** Sorts moves whose tasks are stopped first, and then the oldest first. */
function compareUrgency(a: VolumeMove, b: VolumeMove): number {
  return Number(b.Phase === "switch") - Number(a.Phase === "switch") ||
    compareText(a.StartedAt, b.StartedAt) || compareText(a.ID, b.ID);
}
