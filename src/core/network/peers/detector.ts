/** Decides from the answers to probes which peers are silent. */

/** A `silent` peer gets no new connections. A `lost` peer also loses its open ones. */
export type Silence = "silent" | "lost";
/** By node id; peers that answer are absent. */
export type SilentPeers = ReadonlyMap<string, Silence>;

export const NO_SILENT_PEERS: SilentPeers = new Map();

/** Time between the probes to a peer that has just missed one. */
const TICK_MS = 200;
/** All other peers get one probe in each beat. */
const TICKS_PER_BEAT = 3;
/** Unanswered probes in a row that make a peer silent: 1.4 to 2 s after its last packet. */
const MISSES = 5;
/** Answered probes in a row that end the silence. */
const ANSWERS = 5;
/** Unanswered probes in a row that make a peer lost: about 20 s, after the managers' verdict. */
const MISSES_OF_LOST = 35;
/** More peers than this take turns. */
const PEERS_PER_BEAT = 64;

interface Peer {
  isAsked: boolean;
  isHeard: boolean;
  misses: number;
  answers: number;
}

interface Step {
  /** `isDoubted` asks for a second kind of probe, in case a firewall drops the first. */
  readonly probes: readonly { readonly nodeId: string; readonly isDoubted: boolean }[];
  readonly restMs: number;
}

/** Counts probes instead of time, so that a pause of this process makes no peer look silent. */
export class SilenceDetector {
  /** In the order of their next turn. */
  readonly #peers = new Map<string, Peer>();
  #silent = NO_SILENT_PEERS;
  #tick = 0;

  /** The same object until its content changes. */
  get silent(): SilentPeers {
    return this.#silent;
  }

  /** Replaces the set of watched peers. A new peer counts as answering. */
  watch(nodeIds: ReadonlySet<string>): void {
    for (const nodeId of this.#peers.keys()) {
      if (nodeIds.has(nodeId)) continue;
      this.#peers.delete(nodeId);
      this.#mark(nodeId, undefined);
    }
    for (const nodeId of nodeIds) {
      if (this.#peers.has(nodeId)) continue;
      this.#peers.set(nodeId, { isAsked: false, isHeard: false, misses: 0, answers: 0 });
    }
  }

  /** A late answer counts too, because a slow path still carries requests. */
  hear(nodeId: string): void {
    const peer = this.#peers.get(nodeId);
    if (peer) peer.isHeard = true;
  }

  /** Judges the last probes. Returns the next ones, and the time until the next step. */
  step(): Step {
    const isBeat = this.#tick === 0;
    const suspects: string[] = [];
    const turns: string[] = [];
    for (const [nodeId, peer] of this.#peers) {
      if (peer.isAsked && (isBeat || this.#isSuspect(nodeId, peer))) this.#judge(nodeId, peer);
      if (this.#isSuspect(nodeId, peer)) suspects.push(nodeId);
      else if (isBeat && turns.length < PEERS_PER_BEAT) turns.push(nodeId);
    }
    const probes = [...suspects, ...turns].map((nodeId) => {
      const peer = this.#peers.get(nodeId)!;
      peer.isAsked = true;
      peer.isHeard = false;
      this.#peers.delete(nodeId);
      this.#peers.set(nodeId, peer);
      return { nodeId, isDoubted: peer.misses > 0 || this.#silent.has(nodeId) };
    });
    const ticks = suspects.length > 0 ? 1 : TICKS_PER_BEAT - this.#tick;
    this.#tick = (this.#tick + ticks) % TICKS_PER_BEAT;
    return { probes, restMs: ticks * TICK_MS };
  }

  #isSuspect(nodeId: string, { misses }: Peer): boolean {
    return misses > 0 && !this.#silent.has(nodeId);
  }

  #judge(nodeId: string, peer: Peer): void {
    peer.isAsked = false;
    peer.misses = peer.isHeard ? 0 : peer.misses + 1;
    peer.answers = peer.isHeard ? peer.answers + 1 : 0;
    if (peer.answers === ANSWERS) this.#mark(nodeId, undefined);
    else if (peer.misses === MISSES_OF_LOST) this.#mark(nodeId, "lost");
    else if (peer.misses === MISSES && !this.#silent.has(nodeId)) this.#mark(nodeId, "silent");
  }

  #mark(nodeId: string, silence: Silence | undefined): void {
    if (this.#silent.get(nodeId) === silence) return;
    const silent = new Map(this.#silent);
    if (silence) silent.set(nodeId, silence);
    else silent.delete(nodeId);
    this.#silent = silent;
  }
}
