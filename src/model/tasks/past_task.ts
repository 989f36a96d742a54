/**
 * A short record of how far a service's tasks had got when its stack was stopped or saved. When the
 * stack is restored, these records tell the orchestrator which services have already finished,
 * failed or got past their dependencies.
 */
import { type Infer, int, obj, oneOf, opt, str } from "../json.ts";

/**
 * What a service had done at some moment. `complete` and `failed` stand for one replica (`Slot`)
 * that had ended, and that its restart policy does not start again. `shutdown` only says that the
 * service no longer waited for its dependencies.
 */
export const PastTask = obj({
  Service: str,
  State: oneOf(["complete", "failed", "shutdown"]),
  Slot: opt(int),
  NodeID: opt(str),
  /** When the task ended. */
  At: opt(str),
  Err: opt(str),
});
export type PastTask = Infer<typeof PastTask>;

export const hadEnded = ({ State }: PastTask): boolean => State !== "shutdown";

/** The services that had failed already. Their failure does not count against a deployment. */
export const failedIn = (past: readonly PastTask[] = []): string[] =>
  past.filter(({ State }) => State === "failed").map(({ Service }) => Service);
