/** Differences that are faults of fleet. Remove an entry with its mend. */
import { fails } from "./known.ts";
import type { Known } from "./known.ts";

export const FAULTS: readonly Known[] = [
  {
    name: "up fails if services come to need one node, and their data is on two",
    hosts: 2,
    example: "add db volume; add web volume; compose up -d; add web network-of-db; compose up -d",
    explains: (d) => fails(d) && /its volumes are on different nodes/.test(d.said.fleet),
  },
];
