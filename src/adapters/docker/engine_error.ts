/** The errors that the engine answers, and the causes that fleet reads from their messages. */
import { StartError } from "../../core/task/controller.ts";
import type { Fault } from "../../model/tasks/task.ts";
import { ENGINE_RULES, lostChainsText } from "../../model/networks/engine_rules.ts";

/** An error response of the engine, with the engine's own message unless that hides the cause. */
export class EngineError extends StartError {
  override readonly name = "EngineError";
  constructor(readonly status: number, message: string) {
    super(withLostChains(message), engineFault(message));
  }
}

/** The words of iptables for a rule that needs a missing chain of the engine. */
const LOST_CHAIN =
  /iptables failed: .{0,200} DOCKER\b.{0,300}(No chain\/target\/match by that name|Chain '[\w-]+' does not exist)/;

/** Replaces the engine's long error about a missing chain with its cause and its cure. */
function withLostChains(message: string): string {
  const words = LOST_CHAIN.exec(message)?.[1];
  if (words === undefined) return message;
  return `${lostChainsText("this node")}: run ${ENGINE_RULES.cure} there (iptables: ${words})`;
}

/** The engine's words for a taken port, a full disk and a missing device. */
const OF_NODE_ONLY =
  /port is already allocated|address already in use|no space left on device|error gathering device information|CDI device|could not select device driver/;

/** Reads the cause from a message of the engine, whose status is 500 for nearly every cause. */
export function engineFault(message: string): Fault | undefined {
  const Path = /bind source path does not exist: (\/.*)/.exec(message)?.[1]?.trim();
  if (Path !== undefined) return { Path };
  if (message.includes("No such image")) return { Pull: true };
  return OF_NODE_ONLY.test(message) || LOST_CHAIN.test(message) ? { NodeOnly: true } : undefined;
}

/** Whether a call failed because the engine's disk is full. */
export const isDiskFull = (error: unknown): boolean =>
  error instanceof Error && error.message.includes("no space left on device");
