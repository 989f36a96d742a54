/** The dashboard in the states that the simulator of promises reaches. */
import assert from "node:assert/strict";
import { drawPromiseOptions, type PromiseOptions } from "./options.ts";
import { PageWatch } from "./page_watch.ts";
import { simulatePromises } from "./run.ts";

/** `FLEET_PAGE_SEEDS=100` looks at more drawn runs. */
const SEEDS = Number(Deno.env.get("FLEET_PAGE_SEEDS") ?? 4);

/** Returns what the page has offered. */
async function watch(options: PromiseOptions): Promise<Set<string>> {
  let page: PageWatch | undefined;
  const { failure, episode } = await simulatePromises(options, undefined, (person) => {
    page = new PageWatch(person);
  });
  assert.equal(failure, undefined, `seed ${options.seed}, ${episode}: ${failure}`);
  return page!.seen;
}

function powerCut(standby: { TakeOverMs?: number }): PromiseOptions {
  return {
    seed: 1,
    machines: 3,
    managers: 3,
    hasNat: false,
    hasWrongClocks: false,
    apps: [{ name: "shop", home: 0, data: "volume", gibibytes: 0, standby }],
    length: 1,
    jobs: [],
    events: ["power cut of the first machine"],
  };
}

Deno.test("the page counts down to a failover, and then offers the way home", async () => {
  const seen = await watch(powerCut({}));
  assert(seen.isSupersetOf(new Set(["countdown", "Dismiss…", "Bring home…"])), `${[...seen]}`);
  assert(!seen.has("Fail over…"));
});

Deno.test("the page offers a failover that needs a person", async () => {
  const seen = await watch(powerCut({ TakeOverMs: 0 }));
  assert(seen.has("Fail over…") && !seen.has("countdown"), `${[...seen]}`);
});

for (let seed = 1; seed <= SEEDS; seed++) {
  Deno.test(`the page has the words of fleet status, and actions that work: seed ${seed}`, async () => {
    await watch(drawPromiseOptions(seed));
  });
}
