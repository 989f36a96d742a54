import { EXIT_CODES_HELP } from "../exit_codes.ts";
import { FleetCommand } from "../fleet_command.ts";
import { defineVerb, type Entry, type VerbContext } from "../verb.ts";
import { manPage } from "./page.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[command...]", "Only print the page of this command")
      .value("--output <folder>", "Folder for the pages (default .)")
      .examples(
        "fleet man service create | man -l -",
        "fleet man --output /usr/local/share/man/man1",
      ),
  async run(context, words, { output }) {
    const pages = await everyPage(context);
    if (words.length > 0) {
      const name = ["fleet", ...words].join("-");
      const page = pages.get(name);
      if (page === undefined) {
        context.warn(`there is no manual page ${name}`);
        return 2;
      }
      return context.env.stdout.write(page);
    }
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
  const { version } = env.build;
  const visit = async (path: string, entry: Entry): Promise<void> => {
    const children = Object.entries(entry.verbs ?? {});
    const command = new FleetCommand(path);
    if (entry.load) (await entry.load()).verb.define(command);
    (await entry.group?.())?.(command);
    const isDefined = entry.load ?? entry.group;
    pages.set(
      path.replaceAll(" ", "-"),
      manPage({
        path,
        summary: entry.summary,
        usage: isDefined ? command.usage() : "COMMAND",
        after: isDefined ? helpAfter(command) : path === "fleet" ? EXIT_CODES_HELP : "",
        children: children.map(([name, { summary }]) => ({ name, summary })),
        version,
        ...(isDefined ? { command } : {}),
      }),
    );
    for (const [name, child] of children) await visit(`${path} ${name}`, child);
  };
  await visit("fleet", { summary: "Run services on a cluster of Docker hosts", verbs: commands });
  return pages;
}

/** The text added by `addHelpText("after", …)`, without the rest of the help. */
function helpAfter(command: FleetCommand): string {
  let text = "";
  command.configureOutput({ writeOut: (part) => text += part, getOutHelpWidth: () => 100 });
  command.outputHelp();
  return text.slice(command.helpInformation().length);
}
