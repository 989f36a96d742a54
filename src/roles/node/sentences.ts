/** Error messages for refused cluster requests, worded so that Docker's clients recognise them. */
import { parseHostPort } from "../../base/addresses.ts";
import { FleetError } from "../../base/errors.ts";

export const NOT_A_MANAGER =
  'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';
const WORKER =
  "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.";
export const LOCKED =
  'Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.';
export const ALREADY_IN =
  'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.';

interface Member {
  readonly nodeId: string;
  readonly addr: string;
}

/** A worker's answer to a request for managers. A node that was just demoted still lists itself. */
export function workerRefusal(
  identity: { readonly nodeId: string; readonly managers: readonly Member[] },
): FleetError {
  const managers = identity.managers.filter(({ nodeId }) => nodeId !== identity.nodeId)
    .map(({ addr }) => parseHostPort(addr, 0).host);
  return new FleetError("unavailable", WORKER, { facts: { managers } });
}
