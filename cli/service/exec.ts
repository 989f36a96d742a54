import { FleetError } from "../../src/base/errors.ts";
import type { ApiClient } from "../../src/client/client.ts";
import type { CliEnvironment } from "../environment.ts";
import { segment } from "../../src/client/query.ts";
import { defineVerb } from "../verb.ts";
import { passStreams } from "./streams.ts";
import { chooseTask } from "./task_choice.ts";

/**
 * After the connection closes, the exit code is polled for up to two seconds. If the command is
 * still running by then, the connection did not close normally but was lost.
 */
const EXIT_LOOKS = 20;
const EXIT_WAIT_MS = 100;

export const verb = defineVerb({
  define: (command) =>
    command.usage("[options] SERVICE|TASK [--] COMMAND [ARG...]").endFlagsAfterFirstArgument()
      .argument("<service>", "Service (web), slot (web.2), node (web.HOSTNAME), or task name or id")
      .argument("[command...]", "Command and its arguments")
      .flag("-i, --interactive", "Pass standard input to the command")
      .flag("-t, --tty", "Give the command a terminal")
      .list("-e, --env <variable>", "Set a variable (NAME=value)")
      .value("-u, --user <user>", "Run as this user or UID (format: <name|uid>[:<group|gid>])")
      .value("-w, --workdir <folder>", "Folder in the container to run in")
      .examples("fleet exec web.2 -- cat /etc/hosts", "fleet exec -it web sh"),
  /** Resolves to the command's own exit code. */
  async run(context, [reference = "", ...words], flags) {
    const { client, env } = context;
    const command = words[0] === "--" ? words.slice(1) : words;
    if (command.length === 0) throw new FleetError("invalid", "name the command to run");
    const tty = flags.tty === true;
    const input = flags.interactive === true;
    if (tty && input && !env.stdin.isTTY) {
      throw new FleetError("invalid", "standard input is not a terminal: omit -t");
    }
    const size = tty ? env.stdout.size() : undefined;
    const consoleSize = size ? { ConsoleSize: [size.rows, size.columns] } : {};
    const { container } = await chooseTask(client, reference);
    const { Id } = await client.post<{ Id: string }>(`/containers/${segment(container)}/exec`, {
      body: {
        Cmd: command,
        Tty: tty,
        AttachStdin: input,
        AttachStdout: true,
        AttachStderr: true,
        ...consoleSize,
        ...(flags.env ? { Env: flags.env } : {}),
        ...(flags.user === undefined ? {} : { User: flags.user }),
        ...(flags.workdir === undefined ? {} : { WorkingDir: flags.workdir }),
      },
    });
    const path = `/exec/${segment(Id)}`;
    const upgraded = await client.upgradeConnection(`${path}/start`, {
      Detach: false,
      Tty: tty,
      ...consoleSize,
    });
    await passStreams(context, upgraded, { tty, input, resizePath: `${path}/resize` });
    return await exitCode(client, env, path, reference);
  },
});

/** The command's exit code. The engine may report it a moment after the streams end. */
async function exitCode(
  client: ApiClient,
  env: CliEnvironment,
  path: string,
  reference: string,
): Promise<number> {
  for (let look = 1; look <= EXIT_LOOKS; look++) {
    const { ExitCode, Running } = await client.get<
      { ExitCode?: number | null; Running?: boolean }
    >(`${path}/json`);
    if (!Running && typeof ExitCode === "number") return ExitCode;
    await env.sleep(EXIT_WAIT_MS);
  }
  throw new FleetError("unavailable", `the connection to ${reference} ended before the command`);
}
