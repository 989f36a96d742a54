/** Lets a test hold or fail the leader's calls to nodes, and its writes to the store. */
import { abortable } from "@/src/base/abortable.ts";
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
        const held = this.before(what, false);
        const send = () => ask(nodeId, path, signal);
        return held ? abortable(held, signal).then(send) : send();
      },
      perform: (method, args) => {
        const write = () => perform(method, args);
        return this.before(method, true)?.then(write) ?? write();
      },
    };
  }
}
