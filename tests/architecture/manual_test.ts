/** Checks that the manual's paragraphs are short, and that every link leads somewhere. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { posix } from "node:path";
import { isLeftOut } from "../support/left_out.ts";
import { fromRoot } from "./source_files.ts";

const MAX_WORDS = 60;
const REFERENCE = "docs/reference/";
const SKIPPED_FOLDERS = /^(\.(?!ci$|github$).*|dist|node_modules|testdata)$/;

function filesIn(folder: string): string[] {
  return [...Deno.readDirSync(fromRoot(folder))].flatMap(({ name, isDirectory, isFile }) => {
    const path = posix.join(folder, name);
    if (isDirectory) return SKIPPED_FOLDERS.test(name) ? [] : filesIn(path);
    return isFile ? [path] : [];
  });
}

const FILES = filesIn(".");
const PAGES = FILES.filter((file) => file.endsWith(".md"));
const read = (file: string): string => Deno.readTextFileSync(fromRoot(file));

/** A page without its blocks of code and its comments. */
const proseOf = (page: string): string => page.replace(/^```[^]*?^```$|^<!--.*-->$/gm, "");

/** The paragraphs, list items and table cells that have too many words. */
function longParagraphs(page: string): string[] {
  return proseOf(page).split(/\n(?=\n|[|#]| *(?:-|\d+\.) )/)
    .flatMap((part) => part.startsWith("|") ? part.split(" | ") : [part.trim()])
    .filter((part) => part.split(/\s+/).filter((word) => /\w/.test(word)).length > MAX_WORDS);
}

function linksOf(page: string): string[] {
  const prose = proseOf(page).replace(/`[^`\n]+`/g, "");
  return [...prose.matchAll(/\]\(([^)\s]+)\)/g)].map(([, link]) => link!)
    .filter((link) => !/^[a-z]+:/.test(link));
}

/** The anchors that GitHub gives to a page's headings. */
function anchorsOf(page: string): string[] {
  return [...proseOf(page).matchAll(/^#+ (.*)$/gm)]
    .map(([, title]) => title!.toLowerCase().replace(/[^\p{L}\d_ -]/gu, "").replaceAll(" ", "-"));
}

/** @param link relative to the root if `from` is empty */
function leadsSomewhere(from: string, link: string): boolean {
  const [path, anchor] = link.split("#");
  const target = path ? posix.join(posix.dirname(from), path) : from;
  if (!existsSync(fromRoot(target))) return isLeftOut(target);
  return anchor === undefined || anchorsOf(read(target)).includes(anchor);
}

Deno.test("a long paragraph, item or cell is found, and a long list or block is not", () => {
  const half = "word ".repeat(MAX_WORDS / 2 + 1);
  for (const text of [`${half}\n${half}`, `- a\n- ${half}${half}`, `a\n| b | ${half}${half}|`]) {
    assert.equal(longParagraphs(text).length, 1, text);
  }
  const short = [
    `${half}\n\n${half}`,
    `1. ${half}\n  - ${half}`,
    `a\n| ${half}| ${half}|`,
    `\`\`\`text\n${half}${half}\n\`\`\``,
  ];
  for (const text of short) assert.deepEqual(longParagraphs(text), [], text);
});

Deno.test("a link to a missing page or heading is found", () => {
  const from = `${REFERENCE}limits.md`;
  const links = linksOf("[a](#times) [b](ports.md#ports) [c](#none) [d](none.md) [e](https://e)");
  assert.deepEqual(links.map((link) => leadsSomewhere(from, link)), [true, true, false, false]);
});

Deno.test(`no paragraph of the guides or the reference has more than ${MAX_WORDS} words`, () => {
  const long = PAGES.filter((page) => /^docs\/(guides|reference)\//.test(page))
    .flatMap((page) => longParagraphs(read(page)).map((text) => `${page}: ${text.slice(0, 50)}`));
  assert.deepEqual(long, []);
});

Deno.test("the index of the reference lists each of its pages", () => {
  const listed = ["README.md", ...linksOf(read(`${REFERENCE}README.md`))];
  const pages = PAGES.filter((page) => `${posix.dirname(page)}/` === REFERENCE);
  assert.deepEqual(pages.filter((page) => !listed.includes(posix.basename(page))), []);
});

Deno.test("every link of every page leads to a file, and to a heading in it", () => {
  const broken = PAGES.flatMap((page) =>
    linksOf(read(page)).filter((link) => !leadsSomewhere(page, link))
      .map((link) => `${page}: ${link}`)
  );
  assert.deepEqual(broken, []);
});

Deno.test("every page that a message, a comment or a script names exists", () => {
  // Unit tests make up files.
  const isChecked = (file: string) =>
    !file.endsWith(".png") && (file.startsWith("tests/") || !file.endsWith("_test.ts"));
  const broken = FILES.filter(isChecked).flatMap((file) =>
    [...read(file).matchAll(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g)]
      .filter(([link]) => !leadsSomewhere("", link)).map(([link]) => `${file}: ${link}`)
  );
  assert.deepEqual(broken, []);
});
