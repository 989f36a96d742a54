import assert from "node:assert/strict";
import { parse } from "yaml";
import { FAULTS } from "./faults.ts";
import { generate } from "./generate.ts";
import { INTENDED } from "./intended.ts";
import { composeFile, EDITABLE, GENERATED_TRAITS } from "./project.ts";
import {
  IMAGE_EVENTS,
  MACHINE_EVENTS,
  parseScript,
  projectAfter,
  SERVICE_EVENTS,
  textOf,
} from "./script.ts";

const SCRIPTS = Array.from({ length: 2_000 }, (_, seed) => generate(seed));
const fileAfter = (text: string) => parse(composeFile(projectAfter(parseScript(text))));

Deno.test("a seed always gives the same script, and other seeds give others", () => {
  assert.deepEqual(generate(7), SCRIPTS[7]);
  assert.equal(new Set(SCRIPTS.map(textOf)).size, SCRIPTS.length);
});

Deno.test("a printed script can be run again", () => {
  for (const script of SCRIPTS) assert.deepEqual(parseScript(textOf(script)), script);
});

Deno.test("the generator uses every trait, file and event", () => {
  const used = new Set(SCRIPTS.flatMap((script) => textOf(script).split(/\s/)));
  const all = [GENERATED_TRAITS, EDITABLE, SERVICE_EVENTS, IMAGE_EVENTS, MACHINE_EVENTS].flat();
  assert.deepEqual(all.filter((word) => !used.has(word)), []);
});

Deno.test("a script with an unknown word is refused, with the known words", () => {
  assert.throws(() => parseScript("add web volum"), /has "volum": write one of .* volume,/);
  assert.throws(() => parseScript("crash"), /write one of db, job, web, side/);
  assert.throws(() => parseScript("crash web db"), /remove "db"/);
});

Deno.test("traits add up, and a dependency goes with its service", () => {
  const both = "add db; add web volume needs-db; add web folder tmpfs; drop web tmpfs";
  const { services: { web }, volumes } = fileAfter(both);
  assert.deepEqual(web.volumes, ["web-data:/volume", "./web-data:/folder"]);
  assert.deepEqual([web.tmpfs, Object.keys(web.depends_on)], [undefined, ["db"]]);
  assert.deepEqual(volumes, { "web-data": {} });
  assert.equal(fileAfter(`${both}; drop db`).services.web.depends_on, undefined);
});

Deno.test("each known difference has its own name and a readable example", () => {
  const known = [...INTENDED, ...FAULTS];
  assert.equal(new Set(known.map(({ name }) => name)).size, known.length);
  for (const { example } of known) assert.ok(parseScript(example).length > 1, example);
});
