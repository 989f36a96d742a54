/**
 * Reports the calls of work that belongs to no job, such as saving the cluster's state, to all jobs
 * that wait for it, so that the leader notices their stall. A "watch" is called as a call begins,
 * and returns the callbacks for its progress and end.
 */
import type { CallWatch } from "@/src/model/calls/call_node.ts";

/** The callbacks by which one job hears of the progress and the end of one call. */
type CallListener = ReturnType<CallWatch>;

type SharedWork =
  | { readonly state: "between calls" }
  | { readonly state: "calling"; readonly nodeId: string };

export class SharedWatch {
  /** The watch of each waiting job, with its listener while a call runs. */
  readonly #waiting = new Map<CallWatch, CallListener | undefined>();
  #work: SharedWork = { state: "between calls" };

  /** The shared work makes its calls with this watch. */
  readonly watch: CallWatch = (nodeId) => {
    this.#work = { state: "calling", nodeId };
    for (const jobWatch of this.#waiting.keys()) this.#waiting.set(jobWatch, jobWatch(nodeId));
    return {
      advanced: () => this.#waiting.forEach((listener) => listener?.advanced()),
      ended: (isAnswered) => {
        this.#work = { state: "between calls" };
        for (const [jobWatch, listener] of this.#waiting) {
          listener?.ended(isAnswered);
          this.#waiting.set(jobWatch, undefined);
        }
      },
    };
  };

  /** Counts the shared calls as the job's own until `wait` ends. */
  async during(jobWatch: CallWatch, wait: () => Promise<void>): Promise<void> {
    // The job also joins a call that runs already.
    const runningCall = this.#work.state === "calling" ? jobWatch(this.#work.nodeId) : undefined;
    this.#waiting.set(jobWatch, runningCall);
    try {
      await wait();
    } finally {
      // A call that still runs is no longer the job's, and must not count as unanswered.
      const isAnswered = true;
      this.#waiting.get(jobWatch)?.ended(isAnswered);
      this.#waiting.delete(jobWatch);
    }
  }
}
