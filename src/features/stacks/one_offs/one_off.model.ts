/**
 * What a client and a manager send each other about a one-off container. Both directions use
 * Docker's multiplexed frames.
 */
import { bool, type Infer, obj, opt } from "@/src/model/json.ts";
import { Size } from "../request/run_request.model.ts";

/** The type of a frame, which is its first byte. */
export const FRAME = { input: 0, stdout: 1, stderr: 2, message: 3 } as const;

/**
 * `End` closes the container's input, and `Size` resizes its terminal. A lost connection does not
 * count as `End`. Otherwise a database would take a dump that was cut off for a complete one.
 */
export const ClientMessage = obj({ End: opt(bool), Size: opt(Size) });
export type ClientMessage = Infer<typeof ClientMessage>;

/** How a one-off container has ended. `Code` is the exit code for the client. */
export interface RunEnd {
  readonly Code: number;
  /** Why the program has not run to its own end. Absent if it has exited by itself. */
  readonly Problem?: string;
}

/** An empty message only tests the connection. */
export interface ManagerMessage {
  /** What the container waits for. */
  readonly Note?: string;
  /** Input and output are connected. */
  readonly Attached?: boolean;
  /** The id of the container's node. It comes with `Attached`. */
  readonly Node?: string | undefined;
  /** The last message. Without it, some output may be lost. */
  readonly End?: RunEnd;
}
