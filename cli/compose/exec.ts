import { FleetError } from "@/src/base/errors.ts";
import { addExecFlags, execIn } from "../service/exec.ts";
import { defineVerb } from "../verb.ts";
import { addIndexFlag, oneOffsOf, runningOf } from "./containers.ts";
import { openProject } from "./project.ts";
import { warnOfCopies } from "./reload.ts";
import { wantsTerminal } from "./terminal.ts";

export const verb = defineVerb({
  define: (command) =>
    addExecFlags(addIndexFlag(
      command.usage("[options] SERVICE COMMAND [ARG...]").endFlagsAtFirstArgument()
        .argument("<service>", "Service").argument("[command...]", "Command and its arguments"),
    ))
      .flag("-d, --detach", "Start the command, and do not wait for it")
      .flag("-i, --interactive", "Pass standard input to the command (default true)")
      .flag("-T, --no-tty", "Give the command no terminal (default with a pipe or a file)")
      .alsoNamed("--no-TTY")
      .flag("--privileged", "Give the command all capabilities")
      .ignored("-t, --tty")
      .examples("fleet compose exec web sh", "fleet compose exec -T db pg_dump shop >shop.sql"),
  async run(context, [key = "", ...words], flags) {
    const { env } = context;
    const command = words[0] === "--" ? words.slice(1) : words;
    if (command.length === 0) throw new FleetError("invalid", "name the command to run");
    const project = await openProject(context, [key], { namesOnly: true });
    if (command.some((word) => /\breload\b/.test(word))) await warnOfCopies(context, project);
    // A container of `run` has no number, and comes after the replicas.
    const services = [...project.services, ...flags.index ? [] : oneOffsOf(project, [key])];
    const [{ id, name }] = runningOf({ ...project, services }, key, flags);
    const variables = flags.env?.flatMap((entry) => {
      const value = entry.includes("=") ? undefined : project.lookup(entry);
      return value === undefined ? entry : `${entry}=${value}`;
    });
    return await execIn(context, { container: id, reference: name, command }, {
      ...flags,
      ...(variables && { env: variables }),
      interactive: !flags.detach && flags.interactive !== false,
      tty: wantsTerminal(env, flags),
    });
  },
});
