/** Simulates data with a few seeds. `deno task sim-control --data` runs more. */
import assert from "node:assert/strict";
import { patchedText } from "../patches.ts";
import { LEADER_METHODS, REASONS } from "./methods.ts";
import { OLD_FAULTS, patchesOf } from "./old_faults.ts";
import { drawDataOptions, STEPS } from "./options.ts";
import { simulateData } from "./run.ts";
import { FEATURES } from "@/src/wiring/features.ts";

const SEEDS = 30;

Deno.test("data: each control method is simulated, or has a reason why not", () => {
  const source = new URL("../../../../src/core/control/methods.ts", import.meta.url);
  const all = [...Deno.readTextFileSync(source).matchAll(/^ {2}"([^"]+)":/gm)].map(([, m]) => m);
  all.push(...FEATURES.flatMap(({ methods = {} }) => Object.keys(methods)));
  const excused = Object.values(REASONS).flat().filter((method) => all.includes(method));
  const generated = new Set(Object.values(STEPS).flatMap(({ methods = [] }) => methods));
  assert.deepEqual(
    [...generated, ...LEADER_METHODS, ...excused].sort(),
    all.sort(),
    "give the method a step in tests/sim/control/data, or list it in methods.ts there",
  );
});

Deno.test(`data: seeds 1 to ${SEEDS} keep the rules`, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure } = await simulateData(drawDataOptions(seed));
    assert.equal(failure, undefined, `${failure}: deno task sim-control --data --seed ${seed}`);
  }
});

Deno.test("data: a seed keeps the rules, and gives the same run again", async () => {
  const events = async () => {
    const lines: string[] = [];
    const { failure } = await simulateData(drawDataOptions(1), (line) => lines.push(line));
    assert.equal(failure, undefined, "deno task sim-control --data --seed 1");
    return lines;
  };
  assert.deepEqual(await events(), await events());
});

Deno.test("data: the patches of the old faults still apply, and name existing steps", () => {
  for (const fault of Object.values(OLD_FAULTS)) {
    for (const patch of patchesOf(fault)) patchedText(patch);
    for (const name of fault.options.steps ?? []) assert.ok(name in STEPS, name);
  }
});

Deno.test("data: each old fault is found when it is put back", async () => {
  const script = new URL("find_old_faults.ts", import.meta.url).pathname;
  const { success, stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--quiet", "--no-check", script],
  }).output();
  assert.ok(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
});
