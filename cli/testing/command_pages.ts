/** Makes the manual's pages of commands from their help. `deno task commands` writes them. */
import { COMMANDS } from "../commands.ts";
import type { Entries } from "../verb.ts";
import { runFleet } from "./fake_environment.ts";

const FOLDER = new URL("../../docs/reference/commands/", import.meta.url);
const NOTE = '<!-- Do not edit: "deno task commands" writes this page from the help. -->';
/** Has the commands without sub-commands. Each other command has its own page. */
const SINGLE = "single-commands.md";

async function helpBlock(path: readonly string[]): Promise<string> {
  const { out } = await runFleet([...path, "--help"]);
  return `\`\`\`text\n${out.trimEnd()}\n\`\`\`\n`;
}

/** A heading and the help of each command, followed by those of its sub-commands. */
async function sections(entries: Entries, before: readonly string[] = []): Promise<string[]> {
  const found: string[] = [];
  for (const [name, { verbs = {} }] of Object.entries(entries)) {
    const path = [...before, name];
    found.push(`## fleet ${path.join(" ")}\n`, await helpBlock(path));
    found.push(...await sections(verbs, path));
  }
  return found;
}

const page = (title: string, parts: readonly string[]): string =>
  [`# ${title}\n`, `${NOTE}\n`, ...parts].join("\n");

/** The text of each page, by the name of its file. */
export async function commandPages(): Promise<Map<string, string>> {
  // The verbs of `fleet swarm` are commands of their own, too.
  const commands = Object.entries(COMMANDS).filter(([name]) => name !== "swarm")
    .sort(([a], [b]) => a < b ? -1 : 1);
  const pages = new Map<string, string>();
  const single: string[] = [];
  let table = "| command | purpose |\n|---|---|\n";
  for (const [name, entry] of commands) {
    const link = entry.verbs ? `${name}.md` : `${SINGLE}#fleet-${name}`;
    table += `| [\`fleet ${name}\`](${link}) | ${entry.summary} |\n`;
    if (!entry.verbs) single.push(...await sections({ [name]: entry }));
    else {
      const parts = [await helpBlock([name]), ...await sections(entry.verbs, [name])];
      pages.set(link, page(`fleet ${name}`, parts));
    }
  }
  return pages.set(SINGLE, page("Commands without sub-commands", single))
    .set("README.md", page("Commands", [await helpBlock([]), table]));
}

/** The pages as they are in the checkout. */
export function writtenCommandPages(): Map<string, string> {
  return new Map(
    [...Deno.readDirSync(FOLDER)].filter(({ name }) => /^\w.*\.md$/.test(name))
      .map(({ name }) => [name, Deno.readTextFileSync(new URL(name, FOLDER))]),
  );
}

/** Replaces the pages in the checkout, and removes those of commands that are gone. */
export function writeCommandPages(pages: ReadonlyMap<string, string>): void {
  Deno.mkdirSync(FOLDER, { recursive: true });
  for (const name of writtenCommandPages().keys()) Deno.removeSync(new URL(name, FOLDER));
  for (const [name, text] of pages) Deno.writeTextFileSync(new URL(name, FOLDER), text);
}

if (import.meta.main) writeCommandPages(await commandPages());
