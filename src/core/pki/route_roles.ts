/** The role of a peer on port 2377, according to its certificate. */
type Caller = "anonymous" | "worker" | "manager";

/**
 * All callers, including peers without a certificate. Such peers may fetch the root certificate,
 * join or preview a join with a token, or prove that they hold a node's key.
 */
const ANYONE: readonly Caller[] = ["anonymous", "worker", "manager"];
const NODES: readonly Caller[] = ["worker", "manager"];
const MANAGERS: readonly Caller[] = ["manager"];

/**
 * Every route on port 2377, with the roles that may call it. The table is complete: a test compares
 * it with the routes that a manager registers.
 *
 * A route that acts on behalf of a node takes the node id from the peer's certificate, not from the
 * request. There are two exceptions: a caller of `ca.renew` proves that it holds the node's key,
 * and a manager forwards a node's request through `ca.issueFor` or `tunnel.meetFor`.
 */
export const ROUTE_ROLES = {
  "accounts.find": NODES,
  "attachments.attach": NODES,
  "attachments.find": NODES,
  "attachments.release": NODES,
  "attachments.started": NODES,
  "attachments.stopped": NODES,
  "backup.state": NODES,
  "ca.root": ANYONE,
  "ca.issue": ANYONE,
  "ca.preview": ANYONE,
  "ca.renew": ANYONE,
  "ca.issueFor": MANAGERS,
  "ca.retire": MANAGERS,
  "cluster.leader": NODES,
  "control.call": MANAGERS,
  "dispatcher.session": NODES,
  "images.ask": NODES,
  "node.leave": NODES,
  "tasks.ask": MANAGERS,
  "tasks.answer": NODES,
  "tasks.awaited": NODES,
  "raft.address": MANAGERS,
  "tunnel.meet": NODES,
  "tunnel.meetFor": MANAGERS,
  "raft.join": MANAGERS,
  "raft.leave": MANAGERS,
  "raft.members": MANAGERS,
  "raft.messages": MANAGERS,
  "raft.snapshot": MANAGERS,
} as const satisfies Readonly<Record<string, readonly Caller[]>>;

export type RouteName = keyof typeof ROUTE_ROLES;

/** The options for registering a route. */
export function rolesOf(route: RouteName): { readonly roles: readonly Caller[] } {
  return { roles: ROUTE_ROLES[route] };
}
