/**
 * What all steps of the plan for `fleet eject` share: the stack that goes back to Docker Compose,
 * and the error that refuses it.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { EjectRequest } from "../eject.model.ts";
import type { ShownPlan } from "../../request/request.model.ts";

/** The stack that leaves fleet, and where it goes. */
export interface Leaving {
  readonly stack: string;
  /** The node on which Compose will run the stack. */
  readonly nodeId: string;
  readonly request: EjectRequest;
  /** What `fleet up` would mount: the source for each service and path in its container. */
  readonly mounts: ShownPlan["Mounts"];
}

export function refuseEject(stack: string, sentence: string): never {
  throw new FleetError(
    "conflict",
    `${stack} cannot go back to Docker Compose, because ${sentence}`,
  );
}
