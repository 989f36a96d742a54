/** Draws the machines, the apps and the events of a run from its seed. */
import { randomInt, SeededRandom } from "@/src/base/random.ts";

export interface AppOptions {
  readonly name: string;
  /** The index of the machine on which it is deployed. */
  readonly home: number;
  readonly data: "none" | "volume" | "folder" | "both";
  /** Set if `web` starts without `db`. */
  readonly isWebIndependent?: true;
  /** The memory that it reserves. A machine has 8 GiB. */
  readonly gibibytes: number;
  readonly standby: { readonly EveryMs?: number; readonly TakeOverMs?: number } | undefined;
}

export interface PromiseOptions {
  readonly seed: number;
  readonly machines: number;
  /** The first machines are the managers. */
  readonly managers: number;
  /** Whether the last machine is a worker behind a router, which answers in its place. */
  readonly hasNat: boolean;
  /** Whether that router forwards the node's ports, and the node advertises its address. */
  readonly forwardsPorts?: boolean;
  /** Whether the machines' wall clocks differ, and step. */
  readonly hasWrongClocks: boolean;
  /** Whether the apps write so little that their copies come early. */
  readonly hasSmallApps?: boolean;
  readonly apps: readonly AppOptions[];
  /** How many events the run has. */
  readonly length: number;
  /** The names of the jobs and events that can occur; all if absent. */
  readonly jobs?: readonly string[];
  readonly events?: readonly string[];
}

const CLUSTERS = [[2, 1], [2, 2], [3, 1], [3, 3], [3, 3], [3, 3], [4, 3], [5, 3], [5, 5]] as const;
const APP_NAMES = ["shop", "notes", "wiki", "photos"];
const STANDBYS: readonly AppOptions["standby"][] = [
  undefined,
  {},
  {},
  {},
  {},
  { TakeOverMs: 0 },
  { EveryMs: 180_000, TakeOverMs: 120_000 },
  { TakeOverMs: 30_000 },
];

export function drawPromiseOptions(seed: number): PromiseOptions {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]): T => items[randomInt(random, items.length)]!;
  const [machines, managers] = pick(CLUSTERS);
  const names = APP_NAMES.slice(0, pick([1, 2, 2, 3, 4]));
  const mainHome = randomInt(random, machines);
  // All apps fit on one machine, so every home has room for its own.
  const gibibytes = pick([0, Math.floor(8 / names.length)]);
  return {
    seed,
    machines,
    managers,
    hasNat: machines > managers && random.float() < 0.3,
    hasWrongClocks: random.float() < 0.5,
    apps: names.map((name) => ({
      name,
      home: pick([mainHome, randomInt(random, machines)]),
      data: pick(["none", "volume", "volume", "folder", "both"] as const),
      gibibytes,
      standby: pick(STANDBYS),
    })),
    length: 3,
    forwardsPorts: random.float() < 0.5,
    hasSmallApps: random.float() < 0.15,
  };
}
