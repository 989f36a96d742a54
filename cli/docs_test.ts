/** Checks every command that the manual names, in a block or in a sentence, against the parser. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { blocksOf, guidePages, hasCommands, linesOf } from "@/tests/support/guide_blocks.ts";
import { COMMANDS } from "./commands.ts";
import { FleetCommand } from "./fleet_command.ts";
import type { Entry } from "./verb.ts";

const GLOBAL_FLAGS = ["-H", "--host", "-c", "--context"];

/** The words after each `fleet` of a line, up to the end of that command. */
function commandsIn(line: string): string[][] {
  const plain = line.replace(/'[^']*'|"[^"$]*"/g, "TEXT");
  return [...plain.matchAll(/(?:^|[|(;&]\s*|sudo )fleet ((?:[^|;&>()]|\|\S)*)/g)]
    .map(([, text = ""]) => text.split(/ --(?: |$)/)[0]!.trim().split(/\s+/));
}

/** The first word that the command line does not know. Placeholders are in capitals. */
async function unknownWord(words: readonly string[]): Promise<string | undefined> {
  let entry: Entry = { summary: "", verbs: COMMANDS };
  const options: FleetCommand["options"][number][] = [];
  // Further words are a command for a container or a machine.
  let ownArguments = Infinity;
  for (let i = 0; i < words.length; i++) {
    const word = words[i]!;
    if (word.startsWith("-")) {
      const name = word.split("=")[0]!;
      const own = options.findLast(({ long, short }) => long === name || short === name);
      const isKnown = own || [...GLOBAL_FLAGS, "--help", "--version", "-"].includes(name) ||
        /^-[a-z]{2,}$/.test(name);
      if (!isKnown) return name;
      if ((own ? own.required : GLOBAL_FLAGS.includes(name)) && name === word) i++;
    } else if (entry.verbs && /^[a-z][a-z-]*$/.test(word)) {
      const next: Entry | undefined = entry.verbs[word] ??
        Object.values(entry.verbs).find(({ aliases }) => aliases?.includes(word));
      if (!next) return word;
      entry = next;
      const command = new FleetCommand(word);
      (await entry.group?.())?.(command);
      (await entry.load?.())?.verb.define(command);
      options.push(...command.options);
      if (command.endsAtArgument) ownArguments = 1;
    } else if (entry.verbs || --ownArguments < 0) return undefined;
  }
}

Deno.test("an unknown command or flag in a text is found", async () => {
  const found = (line: string) => Promise.all(commandsIn(line).map(unknownWord));
  assert.deepEqual(await found("fleet rebalance"), ["rebalance"]);
  assert.deepEqual(await found("fleet -H ssh://a stack nope"), ["nope"]);
  assert.deepEqual(await found("fleet up --dry-run && fleet doctor --nope"), [undefined, "--nope"]);
  assert.deepEqual(await found("fleet exec web -- ls --nope"), [undefined]);
});

const OTHER_PAGES = [
  "CONTRIBUTING.md",
  "THREATS.md",
  "src/FORMATS.md",
  "src/GLOSSARY.md",
  "tests/README.md",
];

Deno.test("every command and flag in the manual exists", async () => {
  const wrong: string[] = [];
  let count = 0;
  for (const page of [...await guidePages(), ...OTHER_PAGES]) {
    const text = await Deno.readTextFile(fromRoot(page));
    const blocks = blocksOf(page, text).filter(hasCommands);
    const spans = [...text.matchAll(/`((?:sudo )?fleet [^`\n]+)`/g)].map(([, span]) => span!);
    for (const line of [...blocks.flatMap(linesOf), ...spans]) {
      for (const words of commandsIn(line)) {
        const word = await unknownWord(words);
        if (word !== undefined) wrong.push(`${page}: "${word}" in ${line}`);
        count++;
      }
    }
  }
  assert.deepEqual(wrong, []);
  assert(count > 500, `${count} commands`);
});

Deno.test("the help does not speak of what older versions of fleet did", () => {
  const folder = fromRoot("docs/reference/commands");
  for (const { name } of Deno.readDirSync(folder)) {
    const help = Deno.readTextFileSync(`${folder}/${name}`).replace(/\s+/g, " ");
    assert.equal(/older (version of fleet|cluster)|new clusters/i.exec(help)?.[0], undefined, name);
  }
});
