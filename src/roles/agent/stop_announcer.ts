/** Connects the steps of `shutdown.ts` to the agent's session and tasks. */
import type { FromAgent } from "../../model/calls/session.ts";
import type { NodeStop, StopAnswer } from "../../model/data/planned_stop.ts";
import { isTerminal } from "../../model/tasks/task_state.ts";
import type { Runtime } from "../runtime.ts";
import { noteShutdown } from "./cancelled_shutdown.ts";
import type { LeaseStorage } from "./lease_ports.ts";
import { type Reply, stopInOrder } from "./shutdown.ts";
import type { Worker } from "./worker.ts";

/** An open session can be half-open, so the answer has a time limit. */
const ANSWER_TIMEOUT_MS = 1_000;

interface Parts extends Runtime {
  readonly worker: Worker;
  /** Undefined while the node has no session. */
  readonly session: () => { send(message: FromAgent): Promise<void> } | undefined;
  readonly storage: LeaseStorage | undefined;
  readonly leasedData: () => readonly string[];
  readonly isWitness: () => boolean;
  /** Called when the leader has confirmed that only the agent stops. */
  readonly onPlannedStop: () => void;
  /** Makes sure that the next agent starts no task with leased data without the leader. */
  readonly giveUpLease: () => void;
}

export class StopAnnouncer {
  readonly #parts: Parts;
  #stop: NodeStop | undefined;
  #onAnswer: (answer: StopAnswer) => void = () => {};

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** A new session repeats the announcement in its hello, because any other hello ends it. */
  get inHello(): { stop?: NodeStop } {
    return this.#stop ? { stop: this.#stop } : {};
  }

  /**
   * Announces that the agent ends. Unless only the agent stops, no task starts from now on, and the
   * tasks with copied data stop for their last copy.
   */
  async run(stop: NodeStop): Promise<void> {
    const { clock, worker, session, storage } = this.#parts;
    if (this.#stop || (stop === "agent" && !session())) return;
    if (stop !== "agent") {
      // The leader relies on this order: a node that has announced its shutdown starts nothing.
      await worker.close();
      if (stop === "shutdown") this.#parts.giveUpLease();
      if (storage) noteShutdown(storage, clock.now());
    }
    this.#stop = stop;
    await stopInOrder(stop, {
      ...this.#parts,
      announce: () => this.#announce(stop),
      tasks: () =>
        worker.tasks().flatMap(({ task, status }) => isTerminal(status.State) ? [] : task),
      stopTask: (id, signal, maxGraceMs) => worker.stopContainer(id, signal, maxGraceMs),
    });
  }

  answered(answer: StopAnswer): void {
    this.#onAnswer(answer);
  }

  #announce(stop: NodeStop): Promise<Reply> {
    const session = this.#parts.session();
    if (!session) return Promise.resolve("silent");
    return new Promise((resolve) => {
      const cancel = this.#parts.clock.after(ANSWER_TIMEOUT_MS, () => resolve("silent"));
      this.#onAnswer = (answer) => {
        cancel();
        if (stop === "agent") this.#parts.onPlannedStop();
        resolve(answer);
      };
      session.send({ type: "stopping", stop }).catch(() => {});
    });
  }
}
