import { FleetError } from "@/src/base/errors.ts";
import { ApiError } from "@/src/client/client.ts";

/**
 * fleet's own exit codes; `fleet --help` lists them. Verbs that run a command, such as `exec`,
 * return the command's exit code.
 */
export const EXIT = {
  ok: 0,
  /** The agent refused the request or could not be reached, or another error occurred. */
  failed: 1,
  /** The command line is invalid. No write request was sent. */
  usage: 2,
  /** The cluster accepted the change but did not reach the desired state. */
  notConverged: 3,
  interrupted: 130,
} as const;

export const EXIT_CODES_HELP = `Exit codes:
  0  done
  1  the agent refused, could not be reached, or something else failed
  2  wrong usage; nothing was sent
  3  accepted, but not reached: for example, an update was paused, or a drain took too long
A command that you interrupt (Ctrl-C) ends with 130.`;

/** The cluster accepted a change but did not reach the desired state: exit code 3. */
export class NotConvergedError extends Error {
  override readonly name = "NotConvergedError";
}

/** Ctrl-C has ended the wait for a job, and the person has been told what goes on. */
export class InterruptedError extends Error {
  override readonly name = "InterruptedError";
}

/** The exit code for an error. An `invalid` error raised by the CLI itself is a usage error. */
export function exitCodeOf(error: unknown): number {
  if (error instanceof NotConvergedError) return EXIT.notConverged;
  if (error instanceof ApiError) return EXIT.failed;
  if (error instanceof FleetError && error.kind === "invalid") return EXIT.usage;
  return EXIT.failed;
}
