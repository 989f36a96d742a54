import { EXIT } from "../exit_codes.ts";
import { sinceText } from "../since.ts";
import { parseUint } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { addIndexFlag } from "./containers.ts";
import { LogPrinter } from "./log_printer.ts";
import { openProject } from "./project.ts";
import { haveEnded, watch } from "./watch.ts";

const parseTail = (text: string) => /^(all|-\d+)$/.test(text) ? "all" : parseUint(text);

export const verb = defineVerb({
  define: (command) =>
    addIndexFlag(command.argument("[service...]", "Only these services"))
      .flag("-f, --follow", "Follow new lines until all containers have ended")
      .flag("--no-log-prefix", "Print the lines without their origin")
      .value("--since <time>", "Start at this time (2026-01-02T03:04:05Z) or this long ago (42m)")
      .value("-n, --tail <lines>", "Last lines of each container (default all)", parseTail)
      .flag("-t, --timestamps", "Show the time of each line")
      .value("--until <time>", "End at this time, or this long ago")
      .ignored("--no-color")
      .examples("fleet compose logs -f --tail 20 web", "fleet compose logs --since 1h"),
  async run(context, keys, flags) {
    const seconds = (text?: string) => text && sinceText(text, context.env.now());
    const [since, until] = [seconds(flags.since), seconds(flags.until)];
    const untilMs = until ? Number(until) * 1000 : Infinity;
    const tail = flags.tail === "all" ? undefined : flags.tail;
    const project = await openProject(context, keys, { namesOnly: true });
    const printer = new LogPrinter(context, { ...flags, since, untilMs, tail, current: true });
    context.env.endWithReader?.();
    if (flags.follow) {
      printer.follow(project.services);
      await watch(context, { name: project.name, services: project.choose }, (seen) => {
        printer.follow(seen.services);
        return context.env.now() > untilMs || haveEnded(seen) || undefined;
      }).finally(() => printer.close());
    } else await printer.print(project.services);
    return printer.hasFailed ? EXIT.failed : EXIT.ok;
  },
});
