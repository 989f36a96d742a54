import { FleetError } from "../../base/errors.ts";
import type { RaftId } from "../../core/raft/types.ts";
import type { RpcDialer } from "../../model/calls/rpc.ts";
import { type GroupView, MEMBERS_ROUTE } from "./group_view.ts";
import type { Address, Membership } from "./membership.ts";

/** Timeout for connecting to a member. The same timeout then applies to the member's response. */
const ASK_TIMEOUT_MS = 2_000;
/**
 * Maximum number of concurrent membership checks of unknown peers. A small limit is enough, because
 * a member normally knows almost all other managers.
 */
const MAX_ASKING = 8;
/**
 * Maximum number of unknown peers that are remembered as confirmed by another member. Beyond the
 * limit, the oldest confirmation is forgotten, and that peer must be checked again.
 */
export const MAX_VOUCHED = 64;

export interface MemberDoorOptions {
  readonly nodeId: string;
  readonly membership: Membership;
  readonly dialer: RpcDialer;
  readonly applied: () => number;
  /** Index of the log entry that added the local manager to the consensus group. */
  readonly joinedIndex: number;
}

/**
 * Accepts raft connections from members only. A manager certificate does not prove membership,
 * because a demoted manager keeps its certificate for a while. The caller's own claims prove
 * nothing either.
 *
 * If the local log is behind, an unknown peer may be a new member, or even the leader. A known
 * member with a longer log must then confirm the peer's membership. The confirmation carries that
 * member's log index, and expires when the local log reaches this index.
 */
export class MemberDoor {
  readonly #options: MemberDoorOptions;
  /**
   * Peers that are not in the local member list, but that another member has confirmed. Each value
   * is the log index that the confirmation was based on.
   */
  readonly #vouched = new Map<RaftId, number>();
  readonly #asking = new Map<RaftId, Promise<void>>();
  readonly #stopped = new AbortController();

  constructor(options: MemberDoorOptions) {
    this.#options = options;
  }

  /** Cancels running checks. */
  close(): void {
    this.#stopped.abort(new FleetError("unavailable", "this manager is stopping"));
  }

  /** @throws FleetError forbidden when the peer is not a member */
  assertMember(id: RaftId): void {
    if (this.#options.membership.includes(id) || this.#isVouched(id)) return;
    throw new FleetError("forbidden", `node ${id} is no member of the consensus group`);
  }

  #isVouched(id: RaftId): boolean {
    const index = this.#vouched.get(id);
    if (index === undefined) return false;
    if (index > this.#options.applied()) return true;
    this.#vouched.delete(id);
    return false;
  }

  /**
   * Checks that a peer is a member. If the local log does not list the peer, other members may be
   * asked to confirm it.
   * @throws FleetError forbidden; unavailable when too many peers are being checked
   */
  async enquire(id: RaftId, joinedIndex: number): Promise<void> {
    if (this.#options.membership.includes(id) || this.#isVouched(id)) return;
    // Ask other members only if the peer joined after the last entry applied here. A peer that
    // joined earlier and is not in the local member list must have been removed.
    if (joinedIndex > this.#options.applied()) await this.#ask(id);
    this.assertMember(id);
  }

  /**
   * Records that another member has confirmed an unknown peer's membership. If this makes more than
   * `MAX_VOUCHED` confirmations, forgets the oldest.
   */
  #vouch(id: RaftId, index: number): void {
    this.#vouched.delete(id);
    this.#vouched.set(id, index);
    if (this.#vouched.size <= MAX_VOUCHED) return;
    const [oldest] = this.#vouched.keys();
    this.#vouched.delete(oldest!);
  }

  #ask(id: RaftId): Promise<void> {
    const asking = this.#asking.get(id);
    if (asking) return asking;
    if (this.#asking.size >= MAX_ASKING) {
      throw new FleetError("unavailable", "too many managers that are not known here; try again");
    }
    const { membership, nodeId } = this.#options;
    const others = membership.peers().filter((peer) => peer.nodeId !== nodeId);
    const asked = Promise.any(others.map((peer) => this.#askMember(peer, id))).then(
      (index) => this.#vouch(id, index),
      () => {},
    ).finally(() => this.#asking.delete(id));
    this.#asking.set(id, asked);
    return asked;
  }

  /**
   * Asks another manager to confirm that the peer `id` is a member. Returns the log index that the
   * answer is based on.
   * @throws if the answer does not list `id`, or may be stale. An answer counts as stale if its
   * index is below this manager's `joinedIndex`, or is not beyond the locally applied index.
   */
  async #askMember(member: Address, id: RaftId): Promise<number> {
    const { dialer, applied, joinedIndex } = this.#options;
    const limits = { timeoutMs: ASK_TIMEOUT_MS, signal: this.#stopped.signal };
    const caller = await dialer.connect(member.addr, { ...limits, expectNodeId: member.nodeId });
    try {
      const view = await caller.call(MEMBERS_ROUTE, {}, limits) as GroupView;
      const named = view.members.some(({ nodeId }) => nodeId === id);
      if (named && view.index > applied() && view.index >= joinedIndex) return view.index;
      throw new FleetError("forbidden", `manager ${member.nodeId} does not name ${id}`);
    } finally {
      caller.close();
    }
  }
}
