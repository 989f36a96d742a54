import { type Random, randomInt } from "@/src/base/random.ts";
import type { Site } from "./site.ts";
import type { Writers } from "./writers.ts";

/** What a step works with. */
export interface Turn {
  readonly site: Site;
  /** The step's own numbers, so that its choices do not change those of later steps. */
  readonly random: Random;
  /** The writers of the database at which the step aims. */
  readonly writers: Writers;
  readonly service: string;
  /** The host with the database's data. */
  readonly home: string;
}

export interface Step {
  readonly run: (turn: Turn) => Promise<unknown>;
  /** The stack or the service at which it can aim, or `any`. Default: `shop`. */
  readonly aim?: string;
  /** How often the step is in each round through all steps. Default: 1. */
  readonly weight?: number;
  /** Whether it can run at the same time as another such step. Two faults never overlap. */
  readonly overlaps?: true;
}

export const pick = <T>(random: Random, list: readonly T[]): T =>
  list[randomInt(random, list.length)]!;

export const chance = (random: Random, share: number): boolean => random.float() < share;

export const shuffled = <T>(random: Random, list: readonly T[]): T[] =>
  list.map((item) => ({ item, key: random.float() })).sort((a, b) => a.key - b.key)
    .map(({ item }) => item);
