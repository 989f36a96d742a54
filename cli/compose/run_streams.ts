/** Joins this process's terminal or pipes with a one-off container, through its manager. */
import { chunksOf, close, writeAll } from "@/src/base/duplex.ts";
import { frame, readLogFrames } from "@/src/base/log_frames.ts";
import type { UpgradedConnection } from "@/src/client/http_upgrade.ts";
import {
  type ClientMessage,
  FRAME,
  type ManagerMessage,
  type RunEnd,
} from "@/src/features/stacks/one_offs/one_off.model.ts";
import type { CliEnvironment } from "../environment.ts";
import type { VerbContext } from "../verb.ts";

export function sizeOf({ stdout }: CliEnvironment): ClientMessage["Size"] {
  const size = stdout.size();
  return size && { Rows: size.rows, Columns: size.columns };
}

/** Returns undefined if the connection breaks before the container's end. */
export async function followRun(
  { env, warn }: VerbContext,
  { connection, first }: UpgradedConnection,
  { tty, input }: { readonly tty: boolean; readonly input: boolean },
  onPlaced?: (nodeId: string) => void,
): Promise<RunEnd | undefined> {
  let sent = Promise.resolve();
  const send = (stream: number, payload: Uint8Array) =>
    sent = sent.then(() => writeAll(connection, frame(stream, payload)));
  const say = (message: ClientMessage) =>
    send(FRAME.message, new TextEncoder().encode(JSON.stringify(message)));
  const passInput = async () => {
    for await (const chunk of env.stdin.chunks()) await send(FRAME.input, chunk);
    await say({ End: true });
  };
  const resize = () => {
    const Size = sizeOf(env);
    if (tty && Size) say({ Size }).catch(() => {});
  };
  const stopResizing = env.onResize(resize);
  let isRaw = false;
  env.endWithReader?.();
  try {
    for await (const { stream, payload } of readLogFrames(chunksOf(connection, first))) {
      if (stream !== "error") {
        env[stream].writeBytes(payload);
        continue;
      }
      const { Note, Attached, Node, End } = JSON.parse(
        new TextDecoder().decode(payload),
      ) as ManagerMessage;
      if (End) return End;
      if (Note) warn(isRaw ? `${Note}\r` : Note);
      if (!Attached) continue;
      if (Node) onPlaced?.(Node);
      // Until now, Ctrl-C has cancelled the wait.
      if (tty && input) env.stdin.setRaw(isRaw = true);
      resize();
      // Without the rest of its input, the program must not go on.
      if (input) passInput().catch(() => sent.then(() => close(connection), () => {}));
    }
  } catch {
    // The caller reports the broken connection.
  } finally {
    stopResizing();
    if (isRaw) env.stdin.setRaw(false);
    close(connection);
  }
}
