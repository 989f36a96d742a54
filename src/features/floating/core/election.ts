/** Decides on one node whether it holds an address. Counts ticks, so a stalled agent misses nothing. */
import type { Heard, Holder } from "./arp.ts";

export const TICK_MS = 500;

/** How well a node can serve. The numbers travel in claims, and never change. */
export const FITNESS = { leaving: 0, broken: 1, drained: 2, alone: 3, fit: 4 } as const;

/**
 * The fitness of a working node that runs tasks of `served` of the address's services. Each service
 * counts more than a session, because the node serves without one.
 */
export const fitnessOf = (served: number, hasSession: boolean): number =>
  (hasSession ? FITNESS.fit : FITNESS.alone) + 2 * served;

/** The unanswered ticks after which a node takes the address. An unfit node waits one more. */
const SILENT_TICKS = 4;
/** How long a fitter node waits, because tasks restart and sessions return. */
const PATIENCE_TICKS = { task: 6, session: 60 } as const;
/** The holder repeats its claim this often, and in each of this many ticks after any news. */
const CLAIM_TICKS = 4;
/** Longer than the kernel keeps the address for a dead agent, which also answers without claims. */
const STRANGER_TICKS = 30;
const PROBES_IN_DOUBT = 3;

export interface Orders {
  readonly claims: boolean;
  readonly probes: number;
  /** The MAC address for the probes; undefined for a broadcast. */
  readonly probeTo?: string | undefined;
  /** The holder to tell the other nodes about, because one of them may not hear it. */
  readonly vouchesFor?: Holder | undefined;
}

export class Election {
  readonly #mac: string;
  #holds: boolean;
  #tick = 0;
  #fitness: number | undefined;
  #newsAt = 0;
  #silent = 0;
  #fitterFor = 0;
  /** The latest holder, also by hearsay. */
  #claim: Holder | undefined;
  /** The latest holder that this node has heard itself. */
  #witnessed: Holder | undefined;
  /** A device that has answered since the last claim of another node. */
  #other: { readonly mac: string; readonly since: number; readonly last: number } | undefined;

  constructor(mac: string, holds: boolean) {
    this.#mac = mac;
    this.#holds = holds;
  }

  get holds(): boolean {
    return this.#holds;
  }

  get stranger(): string | undefined {
    const other = this.#other;
    return other && other.last - other.since >= STRANGER_TICKS ? other.mac : undefined;
  }

  /** `heard` is what other devices have sent since the last tick. */
  tick(fitness: number, heard: readonly Heard[]): Orders {
    const now = ++this.#tick;
    const best = bestOf(heard.filter((packet) => "fitness" in packet));
    const answer = heard.find(({ kind }) => kind === "answer");
    const witnessed = this.#witness(heard);
    this.#watchOthers(answer, best !== undefined);
    this.#claim = best ?? this.#claim;
    this.#silent = best || answer ? 0 : this.#silent + 1;
    if (!this.#holds || best || fitness !== this.#fitness) this.#newsAt = now;
    this.#fitness = fitness;
    this.#holds = this.#holds
      ? !(best && beats(best, { mac: this.#mac, fitness }))
      : this.#takes(fitness);
    if (!this.#holds) {
      if (this.#silent > 0) return { claims: false, probes: PROBES_IN_DOUBT };
      // A node that has only hearsay asks by broadcast, so the hearsay goes on.
      const probeTo = (witnessed ?? answer)?.mac;
      const isAsked = heard.some(({ kind, mac }) => kind !== "hearsay" && mac !== witnessed?.mac);
      return { claims: false, probes: 1, probeTo, vouchesFor: isAsked ? witnessed : undefined };
    }
    this.#fitterFor = 0;
    const isDue = now % CLAIM_TICKS === 0;
    return { claims: isDue || now - this.#newsAt < CLAIM_TICKS, probes: Number(isDue) };
  }

  /** The best holder that has claimed or answered in this tick. Hearsay is never passed on. */
  #witness(heard: readonly Heard[]): Holder | undefined {
    const known = this.#witnessed;
    const answers = known && heard.some(({ kind, mac }) => kind === "answer" && mac === known.mac);
    const claims = heard.flatMap((packet) => packet.kind === "claim" ? [packet] : []);
    const best = bestOf(answers ? [known, ...claims] : claims);
    this.#witnessed = best ?? known;
    return best;
  }

  #takes(fitness: number): boolean {
    if (fitness === FITNESS.leaving) return false;
    if (this.#silent > SILENT_TICKS + Number(fitness < FITNESS.alone)) return true;
    const holder = this.#claim?.fitness ?? Infinity;
    this.#fitterFor = fitness > holder ? this.#fitterFor + 1 : 0;
    return this.#fitterFor > patienceTicks(holder, fitness);
  }

  #watchOthers(heard: Heard | undefined, hasClaim: boolean): void {
    const now = this.#tick;
    if (hasClaim || now - (this.#other?.last ?? now) > 3 * CLAIM_TICKS) this.#other = undefined;
    else if (heard) this.#other = { mac: heard.mac, since: this.#other?.since ?? now, last: now };
  }
}

function patienceTicks(holder: number, own: number): number {
  if (holder === FITNESS.leaving || holder === FITNESS.drained) return 0;
  const lacksOnlySession = holder >= FITNESS.alone && holder % 2 === 1 && own === holder + 1;
  return lacksOnlySession ? PATIENCE_TICKS.session : PATIENCE_TICKS.task;
}

/** A holder's later entry replaces its earlier one. */
const bestOf = (holders: readonly Holder[]): Holder | undefined =>
  holders.reduce((a, b) => a && a.mac !== b.mac && beats(a, b) ? a : b, holders[0]);

const beats = (a: Holder, b: Holder): boolean =>
  a.fitness === b.fitness ? a.mac < b.mac : a.fitness > b.fitness;
