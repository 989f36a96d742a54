/** What a checkup needs to know of a node, and how it asks the node. */
import type { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import type { AnswerOf, ArgsOf } from "@/src/model/calls/node_call.ts";
import { type Check, isProblem } from "@/src/model/problem.ts";

export interface Machine {
  readonly id: string;
  readonly name: string;
  /** Whether the node has a session with the leader. */
  readonly isReady: boolean;
  /** The address from which it reaches the leader. */
  readonly addr: string;
  /** Set for a manager: the address and port at which nodes reach it. */
  readonly managerAddr?: string | undefined;
}

type MachineCall = typeof MACHINE_CALLS[keyof typeof MACHINE_CALLS];

/** Sends a call to a node: a manager does so itself, and the command line through the API. */
export type Ask = <C extends MachineCall>(
  nodeId: string,
  call: C,
  args: ArgsOf<C>,
) => Promise<AnswerOf<C>>;

/** Ties a problem to the nodes that it is about. The first one gives its page in the dashboard. */
export function about(check: Check, ...nodes: readonly Pick<Machine, "id" | "name">[]): Check {
  if (!isProblem(check)) return check;
  return { ...check, Page: `#/node/${nodes[0]?.id}`, Nodes: nodes.map(({ name }) => name) };
}
