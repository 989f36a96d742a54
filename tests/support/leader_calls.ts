/** Lets a test hold or fail the leader's calls to nodes, and its writes to the store. */
import type { Leader } from "@/src/roles/manager/cluster_work.ts";

type Calls = Pick<Leader, "ask" | "perform">;

export class LeaderCalls {
  /**
   * Runs before each call, which waits for the result and fails with it. `what` is the method of a
   * write, or the node with the call and its step.
   */
  before: (what: string, isWrite: boolean) => Promise<void> | undefined = () => undefined;

  passing({ ask, perform }: Calls): Calls {
    return {
      ask: (nodeId, path, signal) => {
        const [call, query] = path.split("?");
        const what = `${nodeId} ${call} ${new URLSearchParams(query).get("step") ?? ""}`.trim();
        return this.#pass(what, false, () => ask(nodeId, path, signal));
      },
      perform: (method, args) => this.#pass(method, true, () => perform(method, args)),
    };
  }

  #pass<T>(what: string, isWrite: boolean, call: () => Promise<T>): Promise<T> {
    return this.before(what, isWrite)?.then(call) ?? call();
  }
}
