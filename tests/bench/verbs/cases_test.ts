import assert from "node:assert/strict";
import { COMMANDS } from "@/cli/commands.ts";
import type { Entries } from "@/cli/verb.ts";
import { fromRoot } from "@/scripts/run.ts";
import { chooseScenes, verbOf } from "./scene.ts";
import { SCENES } from "./scenes/all.ts";

const STEPS = SCENES.flatMap(({ steps }) => steps);

/** The code of each verb, by its words. Two names of one verb have the same code. */
async function allVerbs(entries: Entries, before = ""): Promise<[string, object][]> {
  const found: [string, object][] = [];
  for (const [name, { load, verbs = {} }] of Object.entries(entries)) {
    if (load) found.push([before + name, (await load()).verb]);
    found.push(...await allVerbs(verbs, `${before}${name} `));
  }
  return found;
}

Deno.test("the benchmark times every verb of the command line", async () => {
  const verbs = new Map(await allVerbs(COMMANDS));
  const timed = new Set(STEPS.map((step) => "fleet" in step && verbs.get(verbOf(step.fleet))));
  assert.deepEqual([...verbs].filter(([, code]) => !timed.has(code)).map(([name]) => name), []);
});

Deno.test("the benchmark times every screen of the dashboard", async () => {
  const lazy = await Deno.readTextFile(fromRoot("ui/pages/all.tsx"));
  const main = await Deno.readTextFile(fromRoot("ui/main.tsx"));
  const pages = [...lazy.matchAll(/case "(.*)":/g), ...main.matchAll(/page === "(\w*)"/g)]
    .map(([, page]) => page);
  assert(pages.includes("services") && pages.includes("topology"), "the routers have changed");
  const timed = new Set(STEPS.map((step) => "route" in step && step.route.split("/")[0]));
  assert.deepEqual(pages.filter((page) => !timed.has(page)), []);
});

Deno.test("a filter chooses the scenes of a verb, after those that they need", () => {
  const names = (...words: string[]) => chooseScenes(SCENES, words).map(({ name }) => name);
  assert.deepEqual(names("volume check"), ["cluster", "app", "backup", "restores"]);
  assert.deepEqual(names("builds", "lab"), ["lab", "cluster", "builds"]);
  assert.throws(() => names("nothing"), /"nothing" is no verb/);
  for (const scene of SCENES) assert.equal(names(scene.name).at(-1), scene.name);
});
