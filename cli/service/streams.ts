/** Joins this process's terminal or pipes with a program in a container. */
import { chunksOf, close, type Duplex, writeAll } from "@/src/base/duplex.ts";
import { readLogFrames } from "@/src/base/log_frames.ts";
import type { ApiClient } from "@/src/client/client.ts";
import type { UpgradedConnection } from "@/src/client/http_upgrade.ts";
import type { CliEnvironment } from "../environment.ts";
import type { VerbContext } from "../verb.ts";

/** Maximum number of attempts to send the terminal's size. Docker's client uses the same limit. */
const RESIZE_ATTEMPTS = 5;
const RESIZE_WAIT_MS = 10;

/** Returns at the end of the program's output, and closes the connection. */
export async function passStreams(
  { client, env }: VerbContext,
  upgraded: UpgradedConnection,
  { tty, input, resizePath }: {
    readonly tty: boolean;
    readonly input: boolean;
    /** Such as `/exec/ID/resize`. */
    readonly resizePath: string;
  },
): Promise<void> {
  const restore = tty ? terminal(client, env, resizePath, input) : undefined;
  try {
    if (input) void passInput(env, upgraded.connection);
    await passOutput(env, upgraded, tty);
  } finally {
    await restore?.();
    close(upgraded.connection);
  }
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
        await client.post(path, { query: { h: size.rows, w: size.columns } });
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
    for await (const chunk of chunksOf(upgraded.connection, upgraded.first)) {
      env.stdout.writeBytes(chunk);
    }
    return;
  }
  for await (
    const { stream, payload } of readLogFrames(chunksOf(upgraded.connection, upgraded.first))
  ) {
    (stream === "stdout" ? env.stdout : env.stderr).writeBytes(payload);
  }
}
