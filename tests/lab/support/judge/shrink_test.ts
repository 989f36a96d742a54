import assert from "node:assert/strict";
import { activeTraits } from "./project.ts";
import { parseScript, projectAfter, type Script, textOf, verbOf } from "./script.ts";
import { shrink } from "./shrink.ts";

const LONG = parseScript(`add db healthy volume; add job; add web port tmpfs volume alias needs-db
compose up -d; crash db; edit .env; compose stop; add side init; compose restart db; prune
compose start`);

/** Stands for a fault of `start` after `stop`, in a web service with a volume. */
function upToFault(script: Script): Promise<Script | undefined> {
  const verbs = script.map(verbOf);
  const [up, stop, start] = ["up", "stop", "start"].map((verb) => verbs.indexOf(verb));
  const shows = 0 <= up! && up! < stop! && stop! < start! &&
    activeTraits(projectAfter(script.slice(0, up)), "web").includes("volume");
  return Promise.resolve(shows ? script.slice(0, start! + 1) : undefined);
}

Deno.test("shrinking keeps only the steps, services and traits that a difference needs", async () => {
  assert.equal(
    textOf(await shrink(LONG, upToFault)),
    "add web volume\ncompose up -d\ncompose stop\ncompose start",
  );
});

Deno.test("a difference that does not come again keeps its script, after few tries", async () => {
  const tried: string[] = [];
  const result = await shrink(LONG, (script) => {
    tried.push(textOf(script));
    return Promise.resolve(undefined);
  });
  assert.equal(result, LONG);
  assert.equal(new Set(tried).size, tried.length);
  assert.ok(tried.length <= 40);
});
