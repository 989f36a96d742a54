import { causeSuffix, FleetError, messageOf } from "../../base/errors.ts";
import { loadIdentity } from "./identity.ts";
import type { StateFiles, Trust } from "./ports.ts";

type Stored = ReturnType<typeof loadIdentity>;

/**
 * Returns the error for a node that belongs to a cluster but could not start. The message tells the
 * user how to recover, or how to leave the cluster.
 */
export function notStarted(error: string): FleetError {
  return new FleetError(
    "unavailable",
    `this node is part of a swarm and could not continue${
      causeSuffix(error)
    }. Fix that and restart the agent; ` +
      "or leave the swarm with `fleet leave --force`, which erases the data that this node has of the cluster",
  );
}

/**
 * Loads the node's stored identity and credentials; returns undefined if the node is in no cluster.
 * @throws FleetError unavailable, with a message that explains the problem and how to fix it
 */
export function storedMembership(
  { files, trust }: { readonly files: StateFiles; readonly trust: Trust },
): Stored {
  try {
    return loadIdentity(files, trust);
  } catch (error) {
    throw notStarted(messageOf(error));
  }
}

/**
 * Checks that no membership is stored on disk, right before a node enters a cluster. Someone may
 * have restored the state files since the agent started.
 * @throws FleetError unavailable
 */
export function assertNothingStored(options: Parameters<typeof storedMembership>[0]): void {
  const stored = storedMembership(options);
  if (!stored) return;
  throw notStarted(`the data directory holds the membership of node ${stored.identity.nodeId}`);
}
