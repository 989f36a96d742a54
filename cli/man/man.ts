import { EXIT_CODES_HELP } from "../exit_codes.ts";
import { FleetCommand } from "../fleet_command.ts";
import { defineVerb, type Entry, type VerbContext } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[command...]", "Only print the page of this command")
      .value("--output <folder>", "Folder for the pages (default .)")
      .examples(
        "fleet man service create | man -l -",
        "fleet man --output /usr/local/share/man/man1",
      ),
  async run(context, words, { output }) {
    if (words.length > 0) {
      const name = ["fleet", ...words].join("-");
      const found = allCommands(context).find(({ path }) => pageName(path) === name);
      if (found === undefined) {
        context.warn(`there is no manual page ${name}`);
        return 2;
      }
      return context.env.stdout.write(await pageOf(found, context.env.build.version));
    }
    const pages = await everyPage(context);
    const folder = output ?? ".";
    for (const [name, page] of pages) {
      await context.env.replaceFile(`${folder}/${name}.1`, new TextEncoder().encode(page), 0o644);
    }
    context.print(`${pages.size} pages written to ${folder}`);
  },
});

/** All pages by name, such as `fleet-service-create`. */
export async function everyPage(
  { env, commands }: Pick<VerbContext, "env" | "commands">,
): Promise<Map<string, string>> {
  const pages = new Map<string, string>();
  for (const command of allCommands({ commands })) {
    pages.set(pageName(command.path), await pageOf(command, env.build.version));
  }
  return pages;
}

interface NamedEntry {
  /** The full command name, such as `fleet service create`. */
  readonly path: string;
  readonly entry: Entry;
}

const pageName = (path: string): string => path.replaceAll(" ", "-");

/** Loads no verb's code. */
function allCommands({ commands }: Pick<VerbContext, "commands">): NamedEntry[] {
  const visit = (path: string, entry: Entry): NamedEntry[] => [
    { path, entry },
    ...Object.entries(entry.verbs ?? {}).flatMap(([name, verb]) => visit(`${path} ${name}`, verb)),
  ];
  return visit("fleet", { summary: "Run services on a cluster of Docker hosts", verbs: commands });
}

async function pageOf({ path, entry }: NamedEntry, version: string): Promise<string> {
  const command = new FleetCommand(path);
  if (entry.load) (await entry.load()).verb.define(command);
  (await entry.group?.())?.(command);
  const isDefined = entry.load ?? entry.group;
  return manPage({
    path,
    summary: entry.summary,
    usage: isDefined ? command.usage() : "COMMAND",
    after: isDefined ? helpAfter(command) : path === "fleet" ? EXIT_CODES_HELP : "",
    children: Object.entries(entry.verbs ?? {}).map(([name, { summary }]) => ({ name, summary })),
    version,
    ...(isDefined ? { command } : {}),
  });
}

/** The text added by `addHelpText("after", …)`, without the rest of the help. */
function helpAfter(command: FleetCommand): string {
  let text = "";
  command.configureOutput({ writeOut: (part) => text += part, getOutHelpWidth: () => 100 });
  command.outputHelp();
  return text.slice(command.helpInformation().length);
}

/** The content of a manual page, taken from a command's definition. */
interface Page {
  /** The full command name, such as `fleet service create`. */
  readonly path: string;
  readonly summary: string;
  readonly usage: string;
  readonly command?: FleetCommand;
  /** The text that follows the flags in the help. */
  readonly after: string;
  readonly children: readonly { readonly name: string; readonly summary: string }[];
  readonly version: string;
}

/** Renders a section 1 manual page, using the roff macros of man(7). */
function manPage(page: Page): string {
  const name = pageName(page.path);
  const lines = [
    `.TH ${name.toUpperCase().replaceAll("-", "\\-")} 1 "" "fleet ${page.version}" "fleet"`,
    ".SH NAME",
    `${roff(name)} \\- ${roff(page.summary)}`,
    ".SH SYNOPSIS",
    `.B ${roff(page.path)}`,
    roff(page.usage),
  ];
  if (page.children.length > 0) {
    lines.push(".SH COMMANDS");
    for (const { name: child, summary } of page.children) {
      lines.push(".TP", `.BR ${roff(`${name}-${child}`)} (1)`, roff(summary));
    }
  }
  const args = page.command?.registeredArguments ?? [];
  if (args.length > 0) {
    lines.push(".SH ARGUMENTS");
    for (const argument of args) {
      lines.push(".TP", `.I ${roff(argument.name())}`, roff(argument.description));
    }
  }
  const options = page.command?.options.filter(({ hidden }) => !hidden) ?? [];
  if (options.length > 0) {
    lines.push(".SH OPTIONS");
    for (const option of options) {
      lines.push(".TP", `.B ${roff(option.flags)}`, roff(option.description));
    }
  }
  const [notes = "", examples] = page.after.split(/^Examples:$/m);
  if (notes.trim() !== "") lines.push(".SH NOTES", ...verbatim(notes));
  if (examples) lines.push(".SH EXAMPLES", ...verbatim(examples));
  const [parent] = /^.*(?= )/.exec(page.path) ?? [];
  if (parent) lines.push(".SH SEE ALSO", `.BR ${roff(parent.replaceAll(" ", "-"))} (1)`);
  return lines.join("\n") + "\n";
}

function verbatim(text: string): string[] {
  const body = text.replace(/^\n+|\n+$/g, "").split("\n").map((line) => line.replace(/^ {2}/, ""));
  return [".nf", ...body.map(roff), ".fi"];
}

/**
 * Escapes text for roff: all backslashes and dashes, and a leading dot or quote. roff treats a line
 * that starts with a dot or quote as a command.
 */
function roff(text: string): string {
  const plain = text.replaceAll("\\", "\\e").replaceAll("-", "\\-");
  return /^[.']/.test(plain) ? `\\&${plain}` : plain;
}
