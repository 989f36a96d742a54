import { close, writeAll } from "../../src/base/duplex.ts";
import type { Duplex } from "../../src/base/duplex.ts";
import { FleetError } from "../../src/base/errors.ts";
import type { ApiClient } from "../../src/client/client.ts";
import type { UpgradedConnection } from "../../src/client/http_upgrade.ts";
import type { CliEnvironment } from "../environment.ts";
import { segment } from "../../src/client/query.ts";
import { readLogFrames } from "../../src/base/log_frames.ts";
import { defineVerb } from "../verb.ts";
import { chooseTask } from "./task_choice.ts";

const READ_BYTES = 64 * 1024;
/** Maximum number of attempts to send the terminal's size. Docker's client uses the same limit. */
const RESIZE_ATTEMPTS = 5;
const RESIZE_WAIT_MS = 10;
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
  async run({ client, env }, [reference = "", ...words], flags) {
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
    const restore = tty ? terminal(client, env, path, input) : undefined;
    try {
      if (input) void passInput(env, upgraded.connection);
      await passOutput(env, upgraded, tty);
    } finally {
      await restore?.();
      close(upgraded.connection);
    }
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

/**
 * Keeps the size of the remote terminal in sync with the local one. With `input`, also switches the
 * local terminal to raw mode, so that every key reaches the command. Returns a function that
 * restores the terminal.
 */
function terminal(
  client: ApiClient,
  env: CliEnvironment,
  path: string,
  input: boolean,
): () => Promise<void> {
  const resize = async () => {
    const size = env.stdout.size();
    if (!size) return;
    for (let attempt = 1; attempt <= RESIZE_ATTEMPTS; attempt++) {
      try {
        await client.post(`${path}/resize`, { query: { h: size.rows, w: size.columns } });
        return;
      } catch {
        // The command may not have started yet, so try again. If instead the command has already
        // ended, the failure is harmless: the terminal's size no longer matters.
        await env.sleep(RESIZE_WAIT_MS * attempt);
      }
    }
  };
  const stop = env.onResize(() => void resize());
  const resized = resize();
  if (input) env.stdin.setRaw(true);
  return async () => {
    stop();
    if (input) env.stdin.setRaw(false);
    await resized;
  };
}

/**
 * Forwards standard input to the command, and closes the command's input at the end. Stops early if
 * the connection ends.
 */
async function passInput(env: CliEnvironment, connection: Duplex): Promise<void> {
  try {
    for await (const chunk of env.stdin.chunks()) await writeAll(connection, chunk);
    await connection.closeWrite();
  } catch {
    // The command ended first; the remaining input is dropped.
  }
}

async function passOutput(env: CliEnvironment, upgraded: UpgradedConnection, tty: boolean) {
  env.endWithReader?.();
  if (tty) {
    for await (const chunk of received(upgraded)) env.stdout.writeBytes(chunk);
    return;
  }
  for await (const { stream, payload } of readLogFrames(received(upgraded))) {
    (stream === "stdout" ? env.stdout : env.stderr).writeBytes(payload);
  }
}

async function* received({ connection, first }: UpgradedConnection): AsyncGenerator<Uint8Array> {
  if (first.length > 0) yield first;
  const buffer = new Uint8Array(READ_BYTES);
  for (let n = await connection.read(buffer); n !== null; n = await connection.read(buffer)) {
    yield buffer.slice(0, n);
  }
}
