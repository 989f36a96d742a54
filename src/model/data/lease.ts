/**
 * The records and messages of leases. A node that is cut off stops its tasks when its lease ends,
 * so the data never has two writers.
 */
import { bool, type Infer, int, list, obj, oneOf, opt, str } from "../json.ts";

/**
 * A volume or folder that a lease covers. `TakeOverMs` after the last renewal, its tasks are
 * certain to have stopped, so a copy on another node may take over.
 */
export const LeasedData = obj({ Name: str, TakeOverMs: int });
export type LeasedData = Infer<typeof LeasedData>;

/** The leader's record of a node's lease. The record has no secrets. */
export const NodeLease = obj({
  ID: str,
  Data: list(LeasedData),
  Witnesses: list(obj({ NodeID: str, Addr: str })),
  /**
   * Set once the node has confirmed this `Data` and these `Witnesses`. The leader bases a failover
   * only on a confirmed lease.
   */
  Confirmed: opt(bool),
  /** Why the leader could not give this lease to the node. */
  Problem: opt(str),
  /**
   * Why the node's data does not fail over although the node is down.
   * - `agent`: its machine still answers, so its tasks may be running without an agent.
   * - `witnesses`: too few witnesses have confirmed that the node did not renew its lease.
   */
  Doubt: opt(oneOf(["agent", "witnesses"])),
});
export type NodeLease = Infer<typeof NodeLease>;

/**
 * A witness as the node with the lease knows it: where to ask whether the witness has a leader.
 * Only these two nodes know the secret.
 */
export const Witness = obj({ nodeId: str, address: str, port: int, secret: str });
export type Witness = Infer<typeof Witness>;

/** A lease as its node holds it. */
export const LeaseTerms = obj({ id: str, data: list(LeasedData), witnesses: list(Witness) });
export type LeaseTerms = Infer<typeof LeaseTerms>;

/**
 * A node's answer to the request `lease`. The leader must repeat the token `turn` in its next
 * change, so that a delayed request of an earlier leader changes nothing. `id` is empty without a
 * lease.
 */
export const LeaseState = obj({ turn: str, id: str, witnesses: list(Witness) });
export type LeaseState = Infer<typeof LeaseState>;

/**
 * The leader's proof that a lease was not renewed. It is void once the node or its lease changes.
 */
export interface Lapse {
  readonly leaseId: string;
  readonly downSince: string;
  readonly unrenewedMs: number;
}
