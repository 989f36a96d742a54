import { DEFAULT_IDLE_HEARTBEATS } from "@/src/core/raft/config.ts";
import type { Message } from "@/src/core/raft/message.ts";
import type { RaftNode } from "@/src/core/raft/node.ts";
import type { ConfState, RaftId } from "@/src/core/raft/types.ts";
import type { SimMember } from "./member.ts";
import { Violation } from "./observer.ts";
import { type Options, TICK_MS } from "./options.ts";
import type { VirtualTime } from "./virtual_time.ts";

/**
 * A follower gives up a silent leader within this many election timeouts: one for the pause, and
 * two for the longest random timeout.
 */
const FOLLOWER_TIMEOUTS = 3;
/**
 * A leader without a majority steps down within this many election timeouts: two for pauses, two
 * for quorum checks, and a third because the last check waits for a heartbeat. There are two pauses
 * because a reply only counts as late after the next heartbeat.
 */
const LEADER_TIMEOUTS = 4 + 1 / 3;
/** Election timeouts for which a healed group is watched: enough for several pauses. */
const CALM_TIMEOUTS = DEFAULT_IDLE_HEARTBEATS / 3 + 5;

/** A leader's term and membership, and the virtual time at which they were first seen. */
interface Lead {
  readonly term: number;
  readonly conf: ConfState;
  readonly since: number;
}

/**
 * Counts the pauses between heartbeats (`src/core/raft/pause.ts`), and checks the time limits that
 * they must keep. Throws {@link Violation} if a member breaks a rule.
 */
export class PauseObserver {
  /** Number of heartbeat rounds that announced a pause. */
  pauses = 0;
  faultsInPauses = 0;
  readonly #time: VirtualTime;
  readonly #options: Options;
  readonly #members: ReadonlyMap<RaftId, SimMember>;
  readonly #leads = new Map<RaftId, Lead>();
  /** For each member, the virtual time of its latest request for a pre-vote. */
  readonly #campaignedAt = new Map<RaftId, number>();
  /** The latest pause, until its leader sends a heartbeat or an append that ends it. */
  #pause: { readonly leader: RaftId; readonly round: number; readonly until: number } | undefined;

  constructor(time: VirtualTime, options: Options, members: ReadonlyMap<RaftId, SimMember>) {
    this.#time = time;
    this.#options = options;
    this.#members = members;
  }

  /** Checks all members once per tick, from now on. */
  watch(): void {
    for (const member of this.#members.values()) {
      const { node } = member;
      if (!node || !member.responsive) continue;
      if (node.role === "leader") this.#checkLeader(member, node);
      else if (node.leader !== "") this.#checkFollower(member, node.leader);
    }
    this.#time.after(TICK_MS, () => this.watch());
  }

  sent(m: Message): void {
    const now = this.#time.now();
    if (m.type === "pre-vote") this.#campaignedAt.set(m.from, now);
    if (m.type !== "heartbeat" && m.type !== "append") return;
    const pause = this.#pause?.leader === m.from ? this.#pause : undefined;
    if (m.type === "append" || !m.pause) {
      if (pause) this.#pause = undefined;
      return;
    }
    const leader = this.#members.get(m.from)!;
    if (pause?.round === m.round) return;
    this.pauses++;
    this.#pause = { leader: m.from, round: m.round, until: now + this.#timeoutMs(leader) };
  }

  noteFault(): void {
    if (this.#pause && this.#time.now() < this.#pause.until) this.faultsInPauses++;
  }

  /** Lets a healed group idle. No member may campaign, and pauses must begin. */
  checkCalm(group: readonly SimMember[]): void {
    const begin = this.#time.now();
    const before = this.pauses;
    const timeoutMs = Math.max(...group.map((member) => this.#timeoutMs(member)));
    this.#time.runUntil(begin + Math.ceil(CALM_TIMEOUTS * timeoutMs));
    for (const { id } of group) {
      if ((this.#campaignedAt.get(id) ?? 0) > begin) {
        throw new Violation(`${id} campaigns in a healthy, idle group`);
      }
    }
    const { voters, learners } = group[0]!.conf;
    const isComplete = group.length > 1 && group.length === voters.length + learners.length;
    if (isComplete && this.pauses === before) {
      throw new Violation("a healthy, idle group does not pause");
    }
  }

  #timeoutMs(member: SimMember): number {
    return this.#options.electionTicks * Math.round(member.tickMs);
  }

  /** For how long the process of `member` has run without a message from `peer`. */
  #silenceMs(member: SimMember, peer: RaftId): number {
    return this.#time.now() - Math.max(member.awakeSince, member.heardAt.get(peer) ?? 0);
  }

  #checkFollower(member: SimMember, leader: RaftId): void {
    const silenceMs = this.#silenceMs(member, leader);
    if (silenceMs <= FOLLOWER_TIMEOUTS * this.#timeoutMs(member)) return;
    throw new Violation(`${member.id} still follows ${leader} after ${silenceMs} ms of silence`);
  }

  #checkLeader(member: SimMember, node: RaftNode): void {
    const now = this.#time.now();
    const conf = node.members();
    let lead = this.#leads.get(member.id);
    if (lead?.term !== node.term || lead.conf !== conf) {
      lead = { term: node.term, conf, since: now };
      this.#leads.set(member.id, lead);
    }
    const limitMs = Math.ceil(LEADER_TIMEOUTS * this.#timeoutMs(member));
    if (now - lead.since <= limitMs) return;
    const heard = conf.voters.filter((id) =>
      id === member.id || this.#silenceMs(member, id) <= limitMs
    );
    if (2 * heard.length > conf.voters.length) return;
    throw new Violation(`${member.id} still leads after ${limitMs} ms without a majority`);
  }
}
