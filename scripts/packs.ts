/**
 * Joins the hundreds of chunks of a split bundle into a few files, the packs. Each chunk stays in
 * one place and runs when it is first imported, as before.
 */
import { asFunction, type Chunk, readChunk } from "./chunks.ts";
import { planPacks, type Usage } from "./pack_plan.ts";

const MAIN = "main.js";

/**
 * The start of `main.js`. A chunk's id is its place in `PACK_OF`, and a built-in module's id is its
 * name. Each pack has a literal `import()`, so that Deno can read all of them at an agent's start.
 */
const LOADER = `
const packs = [];
const started = new Map();
const ran = {};
async function run(id) {
  if (typeof id === "string") return await import(id);
  const pack = await (packs[PACK_OF[id]] ??= PACKS[PACK_OF[id]]());
  const [needs, body] = pack.default[id];
  for (const need of needs) if (!(need in ran)) await load(need);
  return await body(ran, load) ?? {};
}
function load(id) {
  if (!started.has(id)) started.set(id, run(id).then((exports) => ran[id] = exports));
  return started.get(id);
}
`;

/** Returns the packs by file name; `main.js` is the first. */
export function joinIntoPacks(
  scripts: ReadonlyMap<string, string>,
  usage: Usage,
): Map<string, string> {
  const chunks = [...scripts.keys()].sort().map((name) => readChunk(name, scripts.get(name)!));
  const packs = planPacks(chunks, usage);
  const ids = new Map(chunks.map(({ name }, id) => [name, id]));
  const idOf = (name: string): string => JSON.stringify(ids.get(name) ?? builtinName(name));
  const [own, ...others] = packs.map((pack) => packText(pack, idOf));
  const fileName = (index: number): string => `pack-${index + 1}.js`;
  const main = [
    `const PACK_OF = [${chunks.map((chunk) => packs.findIndex((pack) => pack.includes(chunk)))}];`,
    `const OWN = ${own};`,
    "const PACKS = [",
    "() => ({ default: OWN }),",
    ...others.map((_, index) => `() => import("./${fileName(index)}"),`),
    "];",
    LOADER,
    `await load(${idOf(MAIN)});`,
  ];
  const files = others.map((text, index) => [fileName(index), `export default ${text};`] as const);
  return new Map([[MAIN, main.join("\n")], ...files]);
}

function builtinName(name: string): string {
  if (name.startsWith("node:")) return name;
  throw new Error(`the bundle imports ${name}, which is none of its chunks`);
}

function packText(pack: readonly Chunk[], idOf: (name: string) => string): string {
  const entry = (chunk: Chunk): string =>
    `${idOf(chunk.name)}: [[${chunk.needs.map(idOf)}], ${asFunction(chunk, idOf)}],\n`;
  return `{\n${pack.map(entry).join("")}}`;
}
