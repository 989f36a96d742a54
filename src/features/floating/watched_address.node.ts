import { messageOf } from "@/src/base/errors.ts";
import type { Logger } from "@/src/base/log.ts";
import { Election } from "./core/election.ts";
import type { Lan } from "./core/lan.ts";
import type { Sight } from "./model/floating.ts";

/** How often the machine's cards are listed, and how long a failure rests. */
const LOOK_TICKS = 10;

/** Carries out the election for one address on this node's network card. */
export class WatchedAddress {
  readonly #open: () => Lan;
  readonly #logger: Logger;
  #on: { readonly lan: Lan; readonly election: Election } | undefined;
  #problem: string | undefined;
  #ticks = 0;

  constructor(open: () => Lan, logger: Logger) {
    this.#open = open;
    this.#logger = logger;
  }

  sight(): Sight {
    const { holds = false, stranger } = this.#on?.election ?? {};
    return {
      Holds: holds,
      ...(stranger ? { Stranger: stranger } : {}),
      ...(this.#problem ? { Problem: this.#problem } : {}),
    };
  }

  tick(fitness: number): void {
    try {
      if (this.#ticks++ % LOOK_TICKS === 0) this.#look();
      if (this.#on) this.#step(this.#on.lan, this.#on.election, fitness);
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== this.#problem) {
        this.#logger.log("warn", `this node cannot hold a floating address: ${problem}`);
      }
      this.#problem = problem;
      this.release();
    }
  }

  release(): void {
    this.#on?.lan.release();
    this.close();
  }

  /** Leaves a held address to the kernel, where the next agent can find it. */
  close(): void {
    this.#on?.lan.close();
    this.#on = undefined;
  }

  #look(): void {
    if (this.#on) return this.#on.lan.verify();
    const lan = this.#open();
    this.#on = { lan, election: new Election(lan.mac, lan.wasHeld) };
    this.#problem = undefined;
  }

  #step(lan: Lan, election: Election, fitness: number): void {
    const held = election.holds;
    const { claims, probes, probeTo, vouchesFor } = election.tick(fitness, lan.receive());
    if (claims) {
      lan.hold();
      lan.claim(fitness);
    }
    if (held && !election.holds) lan.release();
    if (vouchesFor) lan.vouch(vouchesFor);
    for (let i = 0; i < probes; i++) lan.probe(probeTo);
    if (held === election.holds) return;
    this.#logger.log("info", `this node has ${held ? "given up" : "taken"} a floating address`);
  }
}
