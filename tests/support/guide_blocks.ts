/** Finds the code blocks of the manual: README.md and docs/. */
import { fromRoot } from "@/scripts/run.ts";

/** The pages in this folder run on the home server. The other pages share a plain lab. */
export const GUIDES = "docs/guides";
export const QUICK_START = `${GUIDES}/quick-start.md`;

/**
 * A code block. The comment above a block of commands (`sh` or `console`) says how it is tested:
 *
 * - `on: h1 h2, expect: REGEXP`: run on these hosts of a lab, one after the other (`here`: on the
 *   machine with the lab). The whole output must match the expression, and have the lines that a
 *   `console` block shows. Before `expect`, `given: EVENT` names what the test does first, and
 *   `fails` says that a command must fail.
 * - `run by: FILE, where: WORD WORD`: the test FILE contains each line literally and runs it. Each
 *   WORD is a placeholder, which the test replaces by another text.
 * - `tasks`: each line is a task of deno.json.
 * - `by hand: REASON`: not run.
 *
 * A block of any other language needs no comment. With `file: PATH`, the lab writes it to that file
 * on h1. The compose loader reads every `yaml` block.
 */
export interface Block {
  readonly page: string;
  readonly line: number;
  readonly language: string;
  readonly hosts: readonly string[];
  readonly expect: RegExp | undefined;
  readonly given: string | undefined;
  readonly fails: boolean;
  readonly runBy: string | undefined;
  /** Placeholders in the block's lines. The test named by `runBy` substitutes its own values. */
  readonly where: readonly string[];
  readonly tasks: boolean;
  /** Relative to the folder in which the page's earlier commands have ended. */
  readonly file: string | undefined;
  readonly byHand: string | undefined;
  /**
   * The commands to type. In a `console` block, these are the lines that start with a prompt; the
   * prompt itself is stripped.
   */
  readonly script: string;
  /** The lines of output in a `console` block. */
  readonly shown: readonly string[];
}

/**
 * Returns the guide's pages in the order in which they are run, README.md first. The paths are
 * relative to the repository root.
 */
export async function guidePages(): Promise<string[]> {
  return ["README.md", ...(await pagesIn("docs")).sort()];
}

async function pagesIn(folder: string): Promise<string[]> {
  const pages: string[] = [];
  for await (const { name, isDirectory } of Deno.readDir(fromRoot(folder))) {
    if (isDirectory) pages.push(...await pagesIn(`${folder}/${name}`));
    else if (name.endsWith(".md")) pages.push(`${folder}/${name}`);
  }
  return pages;
}

export function hasCommands({ language }: Block): boolean {
  return language === "sh" || language === "console";
}

/** All fenced blocks of a page, including those without a language. */
export function blocksOf(page: string, text: string): Block[] {
  const fence = /(?:^<!-- (.*) -->\n)?^```(.*)\n([^]*?)^```$/gm;
  return [...text.matchAll(fence)].map((match) => {
    const [, note = "", language = "", body = ""] = match;
    const expect = /expect: (.*)$/.exec(note)?.[1];
    const [, runBy, where = ""] = /^run by: ([^ ,]+)(?:, where: (.*))?$/.exec(note) ?? [];
    const file = /^file: (\S+)$/.exec(note)?.[1];
    return {
      page,
      line: text.slice(0, match.index).split("\n").length + (note === "" ? 0 : 1),
      language,
      hosts: file ? ["h1"] : /on: ([a-z0-9 ]+)/.exec(note)?.[1]?.trim().split(" ") ?? [],
      expect: expect === undefined ? undefined : new RegExp(expect),
      given: /, given: ([^,]+)/.exec(note)?.[1],
      fails: /, fails\b/.test(note),
      runBy,
      where: where.split(" ").filter((word) => word !== ""),
      tasks: note === "tasks",
      file,
      byHand: /^by hand: (.+)$/.exec(note)?.[1],
      script: language === "console" ? typed(body) : body,
      shown: language === "console" ? body.split("\n").filter((line) => /^[^$]/.test(line)) : [],
    };
  });
}

function typed(body: string): string {
  return body.split("\n").filter((line) => line.startsWith("$ "))
    .map((line) => `${line.slice(2)}\n`).join("");
}

/** The lines of a block, without empty ones and without comments after ` # `. */
export function linesOf(block: Block): string[] {
  return block.script.split("\n").map((line) => line.replace(/ +# .*$/, "").trim())
    .filter((line) => line !== "");
}

/**
 * True if a test's source code contains `line`, a command from the guide. `where` lists the
 * placeholders in that line. Each placeholder matches any text without spaces or quotes.
 */
export function hasLine(source: string, line: string, where: readonly string[]): boolean {
  let pattern = escape(line);
  for (const word of where) pattern = pattern.replaceAll(escape(word), "[^\\s`'\"]+");
  return new RegExp(`(?<=^|[\`'"\\s])${pattern}(?=$|[\`'"\\n])`, "m").test(source);
}

/**
 * The shown lines that `output` lacks. `…` stands for any text. Numbers, ids and the width of
 * columns can differ.
 */
export function linesNotIn(output: string, shown: readonly string[]): string[] {
  const plain = (line: string) =>
    line.trim().replace(/\s+/g, " ").replace(/\b[\da-f]{8,}\b|(?<![a-z\d])\d[\d.]*/g, "0");
  const lines = output.split("\n").map(plain);
  return shown.filter((line) => {
    const pattern = new RegExp(`^${escape(plain(line)).replace(/ ?… ?/g, ".*")}$`);
    return !lines.some((each) => pattern.test(each));
  });
}

function escape(text: string): string {
  return text.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
}
