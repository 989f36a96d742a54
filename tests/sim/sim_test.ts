/**
 * Tests the simulator itself: it must detect deliberately broken Raft cores, and the same seed must
 * reproduce the same run.
 */
import assert from "node:assert/strict";
import { MUTATIONS } from "./mutations.ts";
import { drawOptions, FAULTS } from "./options.ts";
import { runSeeds } from "./run.ts";
import { simulate } from "./simulation.ts";

/** The simulator must detect each deliberately broken Raft core within this many seeds. */
const MUTATION_SEEDS = 600;
/**
 * Number of seeds for the quick test in `deno task ok`. `deno task test all` runs 500 through
 * `main.ts`.
 */
const QUICK_SEEDS = 40;

/**
 * The first seed that catches each bug that is slow to find. The search begins there to save time.
 * If a change of the core or the options spoils a seed, the search just takes longer.
 */
const FIRST_SEEDS: Readonly<Record<string, number>> = {
  "commits entries of earlier terms by counting": 112,
  "changes the membership before the last change is committed": 148,
  "forgets its vote in a restart": 91,
};

const silent = () => {};

for (const [name, mutation] of Object.entries(MUTATIONS)) {
  Deno.test(`the simulator catches a core that ${name}`, async () => {
    const from = FIRST_SEEDS[name] ?? 1;
    const summary = await runSeeds(from, MUTATION_SEEDS, silent, {
      mutation,
      until: (so) => so.failed.length > 0,
    });
    const caught = summary.failed[0];
    assert.ok(caught, `not caught by ${MUTATION_SEEDS} seeds from ${from}`);
    assert.equal(simulate(caught.options).failure, undefined, "the right core fails, too");
  });
}

Deno.test("the same seed gives the same run", () => {
  for (const seed of [3, 31, 96, 149]) {
    const [a, b] = [simulate(drawOptions(seed)), simulate(drawOptions(seed))];
    assert.equal(a.digest, b.digest);
    assert.equal(a.messages, b.messages);
    assert.notEqual(a.digest, simulate(drawOptions(seed + 1)).digest);
  }
});

Deno.test("a few seeds pass, and heartbeat pauses and every kind of fault occur in them", async () => {
  const lines: string[] = [];
  const summary = await runSeeds(1, QUICK_SEEDS, (line) => lines.push(line));
  assert.deepEqual(summary.failed.map((f) => f.options.seed), [], lines.join("\n"));
  for (const fault of FAULTS) assert.ok(summary.faults.get(fault), `${fault} never happened`);
  assert.ok(summary.pauses > 0, "no leader announced a pause");
  assert.ok(summary.faultsInPauses > 0, "no fault struck during a pause");
  assert.equal(summary.undecided, 0);
});

Deno.test("a member that comes back with an old disk is noticed and does no harm", () => {
  let noticed = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const options = { ...drawOptions(seed), faults: ["old-image"] as const };
    const result = simulate({
      ...options,
      members: 3 + seed % 3,
      durationMs: 20_000,
      faultEveryMs: 4_000,
      thinkMs: 50,
      // Use a fast, lossless network, so that followers keep acknowledging new entries. An old disk
      // image is detectable only if it lacks entries that the follower has acknowledged.
      loss: 0,
      minDelayMs: 1,
      maxDelayMs: 20,
    });
    assert.equal(result.failure, undefined, `seed ${seed}`);
    noticed += result.regressed;
  }
  assert.ok(noticed > 20, `only ${noticed} cases`);
});

const regressions = new URL("./regressions/", import.meta.url);
for (
  const { name } of [...Deno.readDirSync(regressions)].sort((a, b) => a.name < b.name ? -1 : 1)
) {
  if (!name.endsWith(".json")) continue;
  Deno.test(`regression ${name.slice(0, -5)}`, () => {
    const { options } = JSON.parse(Deno.readTextFileSync(new URL(name, regressions)));
    assert.equal(simulate(options).failure, undefined);
  });
}
