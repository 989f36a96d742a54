import type { Clock } from "../../base/clock.ts";
import type { ConfState, RaftId } from "../../core/raft/types.ts";
import { CLUSTER_DEFAULTS } from "../../model/cluster/cluster.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { WITHOUT_STATE } from "../../model/cluster/tolerance.ts";
import { clusterOf, type View } from "../../model/view.ts";
import type { RaftRunner } from "./raft_runner.ts";

/**
 * While there is no leader, a voter is considered unreachable after this many election timeouts
 * without a message. A running voter would have asked for votes within two timeouts.
 */
const SILENT_ELECTIONS = 3;

export interface Address {
  readonly nodeId: string;
  readonly addr: string;
}

/** A member of the consensus group, as seen by one node. */
export interface Member extends Address {
  readonly reachable: boolean;
  readonly leader: boolean;
  /** False while the member is still catching up. */
  readonly voter: boolean;
}

export interface MembershipOptions {
  readonly nodeId: string;
  readonly addr: string;
  readonly view: View;
  readonly clock: Clock;
  readonly tickMs: number;
  /**
   * The managers' addresses that were known at startup. They are used until the store has the
   * addresses.
   */
  readonly knownManagers: readonly Address[];
  /** Index of the entry that added this member; 0 for the founder. */
  readonly joinedIndex: number;
  readonly runner: () => RaftRunner;
  /** Whether a connection to or from this member is open. */
  readonly connected: (nodeId: string) => boolean;
}

/** Tracks the members, their addresses, and which of them are reachable from here. */
export class Membership {
  conf: ConfState = { voters: [], learners: [] };
  readonly #options: MembershipOptions;
  /** When the last message from each member arrived, in monotonic milliseconds. */
  readonly #heard = new Map<RaftId, number>();
  /** New addresses that cannot be stored without a quorum; at most one for each member. */
  readonly #found = new Map<RaftId, { addr: string; replaces: string | undefined }>();
  /** The start of the current period without a known leader, in monotonic milliseconds. */
  #leaderlessSince: number | undefined;

  constructor(options: MembershipOptions) {
    this.#options = options;
    this.#leaderlessSince = options.clock.monotonic();
  }

  /** Records that a message from this member arrived. */
  noteHeard(id: RaftId): void {
    this.#heard.set(id, this.#options.clock.monotonic());
  }

  noteLeader(id: RaftId | ""): void {
    this.#leaderlessSince = id === ""
      ? this.#leaderlessSince ?? this.#options.clock.monotonic()
      : undefined;
  }

  /** True if this node has known no leader for longer than an election normally takes. */
  get leaderless(): boolean {
    const since = this.#leaderlessSince;
    return since !== undefined && this.#options.clock.monotonic() - since >= this.#silenceMs();
  }

  /**
   * Returns the members as seen by this node. The leader judges whether a member is reachable by
   * the member's recent messages. A follower only knows whether a connection to the member is open.
   */
  members(): Member[] {
    const runner = this.#options.runner();
    const leading = runner.leading;
    const peers = new Map(runner.node.status().peers.map((peer) => [peer.id, peer]));
    return [...this.conf.voters, ...this.conf.learners].map((nodeId) => ({
      nodeId,
      addr: this.addressOf(nodeId) ?? "",
      leader: nodeId === runner.leader,
      voter: this.conf.voters.includes(nodeId),
      reachable: nodeId === this.#options.nodeId || nodeId === runner.leader ||
        (leading
          ? peers.get(nodeId)?.recentActive ?? false
          : runner.leader !== ""
          ? this.#options.connected(nodeId)
          : this.#hears(nodeId)),
    }));
  }

  /**
   * Whether a voter has sent a message recently. While there is no leader, every running voter
   * sends messages regularly.
   */
  #hears(nodeId: string): boolean {
    const { clock, connected } = this.#options;
    const silentMs = clock.monotonic() - (this.#heard.get(nodeId) ?? -Infinity);
    return connected(nodeId) && silentMs < this.#silenceMs();
  }

  #silenceMs(): number {
    const { tickMs, view } = this.#options;
    const electionTicks = clusterOf(view)?.Spec.Raft?.ElectionTick || CLUSTER_DEFAULTS.electionTick;
    return SILENT_ELECTIONS * electionTicks * tickMs;
  }

  foundAt({ nodeId, addr }: Address): void {
    if (this.includes(nodeId)) {
      this.#found.set(nodeId, { addr, replaces: this.#storedAddress(nodeId) });
    }
  }

  addressOf(nodeId: string): string | undefined {
    if (nodeId === this.#options.nodeId) return this.#options.addr;
    const stored = this.#storedAddress(nodeId);
    if (this.#found.get(nodeId)?.replaces !== stored) this.#found.delete(nodeId);
    return this.#found.get(nodeId)?.addr ?? stored;
  }

  #storedAddress(nodeId: string): string | undefined {
    const { view, knownManagers } = this.#options;
    return view.get("node", nodeId)?.ManagerAddr ??
      knownManagers.find((known) => known.nodeId === nodeId)?.addr;
  }

  /** The leader, if this node knows it and its address. */
  leader(): Address | undefined {
    const nodeId = this.#options.runner().leader;
    const addr = nodeId === "" ? undefined : this.addressOf(nodeId);
    return addr ? { nodeId, addr } : undefined;
  }

  noLeaderSentence(): string {
    if (this.conf.voters.length === 0) return `${WITHOUT_STATE.Sentence}; ${WITHOUT_STATE.WayOut}`;
    const { nodeId: own, view } = this.#options;
    const others = this.members().filter(({ nodeId, voter }) => voter && nodeId !== own);
    const silent = others.filter(({ nodeId }) => !this.#hears(nodeId));
    const names = (silent.length > 0 ? silent : others).map((member) => {
      const node = view.get("node", member.nodeId);
      return node ? `${nodeName(node)} (${member.addr})` : member.addr || member.nodeId;
    });
    return "The swarm does not have a leader. It's possible that too few managers are online: " +
      `quorum is lost until more than half of the ${others.length + 1} managers can be reached` +
      (names.length > 0 ? `; check ${names.join(", ")}` : "") +
      (others.length === 1
        ? '; if it is lost, "fleet stack failover --all" takes its apps over, and "fleet recover" only continues without it'
        : '; "fleet recover" says what to do if they are gone for good');
  }

  /**
   * True until this member has applied the log entry that added it to the group. Until then, the
   * local log may list members that have since been removed, so the list of members comes from
   * `knownManagers` instead.
   */
  get #catchesUp(): boolean {
    return this.conf.voters.length === 0 ||
      this.#options.runner().applied < this.#options.joinedIndex;
  }

  #ids(): RaftId[] {
    return this.#catchesUp
      ? this.#options.knownManagers.map(({ nodeId }) => nodeId)
      : [...this.conf.voters, ...this.conf.learners];
  }

  includes(id: RaftId): boolean {
    return this.#ids().includes(id);
  }

  /** The other members whose address is known. */
  peers(): Address[] {
    return this.#ids().flatMap((nodeId) => {
      const addr = this.addressOf(nodeId);
      return nodeId === this.#options.nodeId || !addr ? [] : [{ nodeId, addr }];
    });
  }
}
