import { type Random, randomInt } from "@/src/base/random.ts";
import { between, chance, logBetween, pick, sample } from "./draw.ts";
import type { SimMember } from "./member.ts";
import type { SimNetwork } from "./network.ts";
import type { Fault, Options } from "./options.ts";
import type { VirtualTime } from "./virtual_time.ts";

/** The longest time until the other side notices a closed connection, in virtual milliseconds. */
const CLOSE_MS = 10;
/** Maximum duration of a `coup`, in virtual ms. During a coup, every new leader soon crashes. */
const COUP_MS = 40_000;
/** Virtual milliseconds between two checks for a new leader during a `coup`. */
const COUP_WATCH_MS = 10;
/** The longest time that a hanging disk takes for one sync. */
const SLOW_SYNC_MS = 3_000;

/** The parts of the simulation that faults can affect. */
export interface Targets {
  readonly time: VirtualTime;
  readonly random: Random;
  readonly options: Options;
  readonly network: SimNetwork;
  members(): readonly SimMember[];
  leader(): SimMember | undefined;
  /** Adds, promotes or removes members. */
  churn(): void;
  /** Restarts a follower from an outdated image of its disk. */
  restoreOldImage(): void;
  /** Called just before each fault. */
  onFault(): void;
}

/** Injects random faults until it is stopped. Faults that persist are undone after a while. */
export class Nemesis {
  readonly #world: Targets;
  #stopped = false;
  /** How often each fault was caused. */
  readonly counts = new Map<Fault, number>();

  constructor(world: Targets) {
    this.#world = world;
  }

  start(): void {
    if (this.#world.options.faults.length > 0) this.#next();
  }

  stop(): void {
    this.#stopped = true;
  }

  #next(): void {
    const { time, random, options } = this.#world;
    time.after(between(random, 1, 2 * options.faultEveryMs), () => {
      if (this.#stopped) return;
      const fault = pick(random, options.faults);
      this.counts.set(fault, (this.counts.get(fault) ?? 0) + 1);
      this.#world.onFault();
      this.#actions[fault]();
      this.#next();
    });
  }

  /** Draws the duration of a fault, in virtual milliseconds. */
  #duration(): number {
    return logBetween(this.#world.random, 100, 10_000);
  }

  /** Picks a random member. The choice favours the leader, because most problems begin there. */
  #victim(): SimMember {
    const { random } = this.#world;
    const leader = this.#world.leader();
    return leader && chance(random, 0.4) ? leader : pick(random, this.#world.members());
  }

  readonly #actions: Readonly<Record<Fault, () => void>> = {
    "crash": () => this.#crash(this.#victim(), false),
    "power-loss": () => this.#crash(this.#victim(), true),
    "blackout": () => {
      for (const member of this.#world.members()) this.#crash(member, true);
    },
    "pause": () => this.#victim().pause(this.#duration()),
    "partition": () => this.#partition(true),
    "one-way": () => this.#partition(false),
    "clog": () => {
      const { network, random } = this.#world;
      const [left, right] = this.#split();
      this.#later(network.clog(links(left, right), logBetween(random, 50, 2_000)));
    },
    "slow-disk": () => {
      const { random, options } = this.#world;
      const { disk } = this.#victim();
      disk.syncMs = logBetween(random, options.syncMs, SLOW_SYNC_MS);
      this.#later(() => disk.syncMs = options.syncMs);
    },
    "failing-sync": () => {
      this.#victim().disk.failNextSync = true;
    },
    "full-disk": () => {
      const { disk } = this.#victim();
      disk.full = true;
      this.#later(() => disk.full = false);
    },
    "flapping": () => {
      const [a, b] = sample(this.#world.random, this.#world.members(), 2);
      if (a && b) a.connectionClosed(b.id);
    },
    "transfer": () => {
      this.#victim().transfer(pick(this.#world.random, this.#world.members()).id);
    },
    "coup": () => this.#coup(),
    "churn": () => this.#world.churn(),
    "old-image": () => this.#world.restoreOldImage(),
  };

  #partition(bothWays: boolean): void {
    const { network, random } = this.#world;
    const [left, right] = this.#split();
    const broken = links(left, right);
    if (bothWays) broken.push(...links(right, left));
    this.#later(network.cut(broken));
    // The members may or may not notice that their connections are cut.
    if (chance(random, 0.5)) return;
    for (const [from, to] of broken) this.#member(to)?.connectionClosed(from);
  }

  #member(id: string): SimMember | undefined {
    return this.#world.members().find((member) => member.id === id);
  }

  /**
   * For a while, every new leader crashes soon after its election. Crashed members stay down until
   * the majority is lost; then a random one restarts. The result is logs with entries from many
   * different terms (Figure 8 of the Raft paper).
   */
  #coup(): void {
    const { time, random } = this.#world;
    const end = time.now() + logBetween(random, 1_000, COUP_MS);
    const down: SimMember[] = [];
    let term = 0;
    const watch = () => {
      if (this.#stopped) return;
      if (time.now() > end) {
        for (const member of down) member.start();
        return;
      }
      const leader = this.#world.leader();
      if (leader && leader.node!.term > term) {
        term = leader.node!.term;
        time.after(logBetween(random, 1, 1_000), () => {
          if (this.#stopped || leader.node?.role !== "leader") return;
          crash(this.#world, leader, chance(random, 0.3));
          down.push(leader);
        });
      }
      const voters = this.#world.members();
      const up = voters.filter((member) => member.node !== undefined).length;
      if (up <= voters.length >> 1 && down.length > 0) {
        down.splice(randomInt(random, down.length), 1)[0]!.start();
      }
      time.after(COUP_WATCH_MS, watch);
    };
    watch();
  }

  #later(repair: () => void): void {
    this.#world.time.after(this.#duration(), repair);
  }

  #split(): [SimMember[], SimMember[]] {
    const { random } = this.#world;
    const members = this.#world.members();
    const size = between(random, 1, Math.max(1, members.length - 1));
    const left = chance(random, 0.3) ? [this.#victim()] : sample(random, members, size);
    return [left, members.filter((member) => !left.includes(member))];
  }

  #crash(member: SimMember, powerLoss: boolean): void {
    crash(this.#world, member, powerLoss);
    this.#later(() => {
      if (!this.#stopped) member.start();
    });
  }
}

function links(from: readonly SimMember[], to: readonly SimMember[]): [string, string][] {
  return from.flatMap((a) => to.map((b): [string, string] => [a.id, b.id]));
}

/** Crashes a member. Other members may notice that their connections to it are closed. */
export function crash(
  world: Pick<Targets, "time" | "random" | "members">,
  member: SimMember,
  powerLoss: boolean,
): void {
  const wasUp = member.node !== undefined;
  member.crash(powerLoss);
  if (!wasUp) return;
  for (const other of world.members()) {
    // The other members get no notice of a power loss, because no operating system is left to close
    // the connections.
    if (other === member || powerLoss || chance(world.random, 0.2)) continue;
    world.time.after(between(world.random, 1, CLOSE_MS), () => other.connectionClosed(member.id));
  }
}
