/**
 * The cases that once ended otherwise than `fleet status` had said. As a script, this file runs one
 * case and prints its failure.
 */
import { must } from "@/src/base/assert.ts";
import type { AppOptions, PromiseOptions } from "./options.ts";
import { simulatePromises } from "./run.ts";

const SHOP: AppOptions = { name: "shop", home: 0, data: "volume", gibibytes: 0, standby: {} };
const THREE_MANAGERS: Omit<PromiseOptions, "seed"> = {
  machines: 3,
  managers: 3,
  hasNat: false,
  hasWrongClocks: false,
  apps: [SHOP],
  length: 1,
  jobs: [],
};

const BEHIND_FORWARDING_ROUTER: Partial<PromiseOptions> = {
  managers: 1,
  hasNat: true,
  forwardsPorts: true,
  apps: [{ ...SHOP, home: 2 }],
};

/** With some seeds, a failover has so much time to spare that a wait for the router goes unnoticed. */
const ROUTER_SEEDS = 6;

/** A case runs with the seeds from 1 to `seeds`. */
type Case = Partial<Omit<PromiseOptions, "seed">> & { readonly seeds?: number };

export const CASES: Readonly<Record<string, Case>> = {
  "a dead data disk fails over": { apps: [{ ...SHOP, data: "both" }], events: ["data disk dies"] },
  "a small app loses no more than its early copies promise": {
    hasSmallApps: true,
    events: ["power cut"],
  },
  "an app that has cleared its cache fails over": { events: ["power cut after a cleared cache"] },
  "a death during a safe update runs the old version from the standby": {
    jobs: ["safe update in its trial"],
    events: ["power cut"],
  },
  "a step of the clock during a safe update prevents no failover": {
    jobs: ["safe update in its trial"],
    events: ["power cut and a step of all clocks"],
  },
  "a boot without Docker's disk obeys --failover 0": {
    apps: [{ ...SHOP, standby: { TakeOverMs: 0 } }],
    events: ["boot without Docker's disk"],
  },
  "an app whose only volume is gone after a boot fails over at once": {
    events: ["boot without a volume"],
  },
  "an app whose volume is gone fails over with its intact folder": {
    apps: [{ ...SHOP, data: "both" }],
    events: ["boot without a volume"],
  },
  "a service with an intact folder stops before the copy of its app takes over": {
    apps: [{ ...SHOP, data: "both", isWebIndependent: true }],
    events: ["boot without a volume"],
  },
  "two standbys do not count on the same memory": {
    apps: [
      { name: "wiki", home: 1, data: "volume", gibibytes: 4, standby: undefined },
      { name: "photos", home: 2, data: "volume", gibibytes: 0, standby: undefined },
      { ...SHOP, gibibytes: 3 },
      { ...SHOP, name: "mail", gibibytes: 1 },
      { ...SHOP, name: "notes", gibibytes: 3 },
    ],
    events: ["power cut of the first machine"],
  },
  "a router that answers prevents no failover": {
    seeds: ROUTER_SEEDS,
    managers: 1,
    hasNat: true,
    apps: [{ ...SHOP, home: 2 }],
    events: ["power cut"],
  },
  "a router that forwards its ports and answers pings prevents no failover": {
    ...BEHIND_FORWARDING_ROUTER,
    seeds: ROUTER_SEEDS,
    events: ["power cut"],
  },
  "a machine without its agent answers through its router, and stays the only writer": {
    ...BEHIND_FORWARDING_ROUTER,
    length: 4,
    events: ["agent crashes"],
  },
  "apps run on while the other machines shut down": { events: ["the others shut down"] },
  "a machine that is left alone says what it has stopped": {
    events: ["the others lose their power"],
  },
  "a manager also says so if workers are its witnesses": {
    machines: 5,
    events: ["the others lose their power"],
  },
  "apps run on if the others shut down during an election": {
    machines: 4,
    apps: [{ ...SHOP, home: 3 }],
    events: ["the leader shuts down, and then the others"],
  },
  "a power cut of the house ends with a failover": { events: ["power cut of the house"] },
  "a machine that has outlasted a power cut loses nothing at its shutdown": {
    machines: 5,
    apps: [{ ...SHOP, home: 4 }],
    events: ["shutdown after a power cut of two managers"],
  },
  "a second start of the agents does not hide a power cut of the house": {
    events: ["power cut of the house, and the agents start twice"],
  },
  "power that flickers ends with a failover": { events: ["the power of the house flickers"] },
  "a second power cut before the witnesses are back ends with a failover": {
    managers: 1,
    apps: [{ ...SHOP, home: 2 }],
    events: ["the power fails again before the workers are back"],
  },
  "a machine that outlasts a second power cut prevents no failover": {
    events: ["one machine outlasts the second power cut"],
  },
  "a power cut of the house does not hide an earlier shutdown": {
    managers: 1,
    apps: [{ ...SHOP, home: 2 }],
    events: ["shutdown without a leader, and then a power cut of the house"],
  },
  "a witness's later power cut does not hide a shutdown": {
    managers: 1,
    apps: [{ ...SHOP, home: 2 }],
    events: ["shutdown without a leader, and then a power cut of the witness"],
  },
  "a manager's power cut loses nothing if its workers shut down and come back late": {
    managers: 1,
    apps: [{ ...SHOP, home: 2 }],
    events: ["shutdown after a power cut of the only manager"],
  },
  "after a rollback, the copy of the newer version's data is offered with that version": {
    apps: [{ ...SHOP, data: "both" }],
    events: ["death right after a rollback"],
  },
  "after a rollback, that copy is also offered if only the disk dies": {
    events: ["dead disk right after a rollback"],
  },
  "an app leaves a machine that reboots, and returns by itself": {
    apps: [{ ...SHOP, data: "both" }],
    length: 2,
    events: ["reboot"],
  },
  "an app returns quickly after each of three reboots": { events: ["three reboots"] },
  "an app does not return to data that has changed": { events: ["reboot, and a write at home"] },
  "an app does not return after a later failover that has lost writes": {
    machines: 5,
    managers: 5,
    events: ["reboot, and a power cut of the standby"],
  },
  "a shutdown of all machines loses nothing": { events: ["all shut down"] },
  "the data that a move has set aside does not expire while the new machine is lost": {
    apps: [{ ...SHOP, standby: undefined }],
    events: ["death after a move"],
  },
};

/** Undefined if the case passes. */
export async function failureOfCase(name: string): Promise<string | undefined> {
  const { seeds = 1, ...options } = must(CASES[name], `the case "${name}"`);
  for (let seed = 1; seed <= seeds; seed++) {
    const { failure } = await simulatePromises({ ...THREE_MANAGERS, ...options, seed });
    if (failure !== undefined) return failure;
  }
}

if (import.meta.main) console.log(await failureOfCase(Deno.args[0]!) ?? "passed");
