/**
 * Checks that every block of commands in the guide is either run by a test or has a comment that
 * explains why it is not tested, and that the compose loader accepts every YAML block.
 */
import assert from "node:assert/strict";
import { parse } from "yaml";
import { fromRoot } from "@/scripts/run.ts";
import { messageOf } from "@/src/base/errors.ts";
import { loadStack } from "@/src/core/stack/load/load.ts";
import {
  type Block,
  blocksOf,
  guidePages,
  GUIDES,
  hasCommands,
  hasLine,
  linesNotIn,
  linesOf,
} from "../support/guide_blocks.ts";
import { isLeftOut } from "../support/left_out.ts";

/**
 * Maximum number of command blocks in the guide that no test runs. The limit makes adding another
 * untested block a deliberate decision.
 */
const MAX_BY_HAND = 3;
/** For output, and for files other than compose files. */
const OTHER_LANGUAGES = ["text", "json", "ini", "nginx"];

async function allBlocks(): Promise<Block[]> {
  const pages = await guidePages();
  assert(pages.length >= 9);
  const blocks: Block[] = [];
  for (const page of pages) {
    blocks.push(...blocksOf(page, await Deno.readTextFile(fromRoot(page))));
  }
  return blocks;
}

/** Only a block for a `compose.yaml` must be whole. Another one can be a part of a file. */
async function composeComplaint({ file, script }: Block): Promise<string | undefined> {
  try {
    const names = Object.keys(parse(script, { merge: true })?.services ?? {});
    const services = Object.fromEntries(names.map((name) => [name, { image: "x" }]));
    const rest = file?.endsWith("compose.yaml") ? [] : [JSON.stringify({ services })];
    const { remarks } = await loadStack([...rest, script].map((text) => ({ name: "YAML", text })), {
      places: { folder: "/work", home: "/root" },
      lookup: (name) => name.startsWith("COMPOSE_") ? undefined : "1",
      readText: () => Promise.resolve(""),
    });
    return [...remarks.notes, ...remarks.unsupported.keys()].map((text) => `causes: ${text}`)[0];
  } catch (error) {
    return `is no compose file: ${messageOf(error)}`;
  }
}

async function complaint(block: Block): Promise<string | undefined> {
  if (block.language === "yaml") return await composeComplaint(block);
  if (!hasCommands(block)) {
    return OTHER_LANGUAGES.includes(block.language) ? undefined : "has no language that we know";
  }
  const lines = linesOf(block);
  if (lines.length === 0) return "has no command";
  // Reject a line that ends in `|| true`: it can never fail, so running it tests nothing.
  const hopeless = lines.find((line) => /\|\|\s*(true|:)\s*$/.test(line));
  if (hopeless) return `cannot fail: ${hopeless}`;
  if (block.byHand) return undefined;
  if (block.tasks) {
    const { tasks } = JSON.parse(await Deno.readTextFile(fromRoot("deno.json")));
    const wrong = lines.find((line) => {
      const [, version, name = ""] = /^npx -y deno@(\S+) task (\S+)$/.exec(line) ?? [];
      return version !== Deno.version.deno || !(name in tasks);
    });
    return wrong && `is no task for this Deno: ${wrong}`;
  }
  if (block.runBy) {
    if (isLeftOut(block.runBy)) return undefined;
    const source = await Deno.readTextFile(fromRoot(block.runBy));
    const missing = lines.find((line) => !hasLine(source, line, block.where));
    return missing && `${block.runBy} does not have: ${missing}`;
  }
  return block.hosts.length === 0 ? "does not say where it is run" : undefined;
}

Deno.test("every block of the guide is run by a test, line by line", async () => {
  const blocks = await allBlocks();
  const wrong: string[] = [];
  for (const block of blocks) {
    const said = await complaint(block);
    if (said) wrong.push(`${block.page}:${block.line} ${said}`);
  }
  assert.deepEqual(wrong, []);
  assert(blocks.filter(({ byHand }) => byHand).length <= MAX_BY_HAND);
});

Deno.test("the apps of all guides can run side by side, with names and ports of their own", async () => {
  const pages = new Map<string, string>();
  for (const { page, language, file, script } of await allBlocks()) {
    if (language !== "yaml" || !page.startsWith(GUIDES)) continue;
    const ports = script.match(/(?<=")\d+(?=:\d+")/g) ?? [];
    for (const taken of [...ports, ...file?.match(/^\w+(?=\/)/) ?? []]) {
      assert.equal(pages.get(taken) ?? page, page, `two guides use ${taken}`);
      pages.set(taken, page);
    }
  }
  assert(pages.has("feeds") && pages.has("8080"));
});

Deno.test("a block of the guide that no test can run is found", async () => {
  const page = (note: string, fence: string, line: string) =>
    `text\n\n${note}${fence}\n${line}\n\`\`\`\n`;
  const self = "tests/architecture/guide_test.ts";
  const cases: [string, RegExp | undefined][] = [
    ["```\nfleet version\n```", /has no language/],
    [page("", "```bash", "fleet version"), /has no language/],
    [page("", "```yaml", "services: {web: {image: x, prots: []}}"), /unknown key/],
    [page("", "```yaml", "services: {web: {ports: [80]}}"), undefined],
    [page("<!-- file: compose.yaml -->\n", "```yaml", "services: {web: {ports: [80]}}"), /image/],
    [page("", "```sh", "fleet version"), /does not say where/],
    [page("<!-- on: h1 -->\n", "```sh", "fleet version || true"), /cannot fail/],
    [page("<!-- on: h1 -->\n", "```console", "output only"), /has no command/],
    [page("<!-- tasks -->\n", "```sh", "npx -y deno@1.0.0 task ok"), /is no task/],
    [page(`<!-- run by: ${self} -->\n`, "```sh", "fleet non" + "sense"), /does not have/],
    [page(`<!-- run by: ${self} -->\n`, "```sh", "fleet version"), undefined],
    [page(`<!-- run by: ${self}, where: XY -->\n`, "```sh", "fleet XY"), undefined],
  ];
  for (const [text, expected] of cases) {
    const [block] = blocksOf("page.md", text);
    const said = await complaint(block!);
    if (expected) assert.match(said ?? "", expected, text);
    else assert.equal(said, undefined, text);
  }
});

Deno.test("shown output must be in the real output, apart from numbers, ids and spaces", () => {
  const output = "NAME   NODE   SIZE\nab12cd34   h2   12.5 MB\nStack shop converged\n";
  const right = ["0f0f0f0f h2  9 MB", "Stack … converged", "…", "NAME NODE …"];
  const wrong = ["0f0f0f0f h1  9 MB", "Stack shop", "Stack shop failed"];
  assert.deepEqual(linesNotIn(output, [...right, ...wrong]), wrong);
});

Deno.test("the README's figures are those of the performance page", async () => {
  const figuresIn = (text: string): string[] => text.match(/[\d.]+(?= (m?s|times)\b)/g) ?? [];
  const readme = await Deno.readTextFile(fromRoot("README.md"));
  const headlines = figuresIn(/^## Figures$([^]*?)^## /m.exec(readme)![1]!);
  const measured = await Deno.readTextFile(fromRoot("docs/performance.md"));
  assert(headlines.length > 0);
  for (const figure of headlines) assert(measured.includes(` ${figure} `), figure);
});
