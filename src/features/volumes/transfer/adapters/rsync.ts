/**
 * Copies a folder exactly from one node to another, with rsync over a given connection. The sending
 * node runs an rsync daemon that is confined to the folder, and the receiving node runs the client.
 */
import { basename, dirname } from "node:path";
import { close, type Duplex, writeAll } from "@/src/base/duplex.ts";
import { connectedUser } from "@/src/base/connected_user.ts";
import { FleetError } from "@/src/base/errors.ts";
import { relay, relayStream } from "./relay.ts";
import {
  daemonSettings,
  failure,
  firstText,
  optionsOf,
  type Selection,
  startRsync,
  VANISHED,
  writePathList,
} from "./rsync_process.ts";

/** rsync gives up after this many seconds without data. Checksums of large files take longer. */
const SILENCE_S = 60;
const CHECKSUM_SILENCE_S = 3_600;
const LOOPBACK = "127.0.0.1";
export interface Receiving extends Selection {
  /** The destination folder, which becomes an exact copy of the sender's folder. */
  readonly folder: string;
  /** Reference folders on this node. Identical files in them are hard-linked, not transferred. */
  readonly like?: readonly string[];
  /**
   * Set if the caller notices a lost sender. rsync may then be silent while it reads large files.
   */
  readonly isWatched?: boolean;
  /** Only compares the folders. The first difference is thrown as an error. */
  readonly compare?: boolean;
  /**
   * Whether to keep sparse files sparse. Detecting holes takes a seventh of the copy's time, so set
   * this to false if the files have no holes.
   */
  readonly holes?: boolean;
  readonly onBytes: (count: number) => void;
  readonly signal: AbortSignal;
}

/**
 * Makes a local folder an exact copy of the folder that {@link sendFolder} serves at the other end
 * of `connection`. rsync connects to a loopback port, and the agent relays bytes between that port
 * and `connection`.
 * @throws FleetError unavailable if rsync fails (with rsync's message), or if `compare` is set and
 * the folders differ (with the first difference)
 */
export async function receiveFolder(connection: Duplex, receiving: Receiving): Promise<void> {
  const { folder, only, compare, onBytes, signal } = receiving;
  await Deno.mkdir(folder, { recursive: true });
  const listener = Deno.listen({ hostname: LOOPBACK, port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  const source = `rsync://${LOOPBACK}:${port}/data/`;
  const child = startRsync([...receiverOptions(receiving), source, `${folder}/`], signal);
  if (only) writePathList(child, only);
  const outputText = firstText(child.stdout);
  const errorText = firstText(child.stderr);
  // Ignore errors from `relayLocalRsync`: rsync then fails too, and reports the reason.
  const relayed = relayLocalRsync(listener, connection, onBytes).catch(() => {});
  // rsync's child processes outlive a killed rsync until their connection ends.
  const hangUp = () => close(connection);
  signal.addEventListener("abort", hangUp, { once: true });
  const { code } = await child.status;
  signal.removeEventListener("abort", hangUp);
  close(connection);
  listener.close();
  await Promise.all([relayed, errorText]);
  signal.throwIfAborted();
  if (code !== 0 && code !== VANISHED) throw failure(await errorText);
  const different = (await outputText).split("\n").find((line) => line.trim() !== "");
  if (compare && different) {
    throw new FleetError("unavailable", `the copy differs from the data: ${different.trim()}`);
  }
}

function receiverOptions(receiving: Receiving): string[] {
  const { like = [], compare, holes = true, checksum, isWatched } = receiving;
  const options = optionsOf(receiving);
  if (!isWatched) options.push(`--timeout=${checksum ? CHECKSUM_SILENCE_S : SILENCE_S}`);
  if (holes) options.push("--sparse");
  if (compare) options.push("--dry-run", "--itemize-changes");
  return [...options, ...like.map((tree) => `--link-dest=${tree}`)];
}

/**
 * Relays bytes between the local rsync and the other node. Connections from other Unix users are
 * refused.
 */
async function relayLocalRsync(
  listener: Deno.TcpListener,
  connection: Duplex,
  onBytes: (count: number) => void,
): Promise<void> {
  const ownAddress = { hostname: LOOPBACK, port: (listener.addr as Deno.NetAddr).port };
  for (;;) {
    const rsync = await listener.accept();
    if (connectedUser(rsync.remoteAddr as Deno.NetAddr, ownAddress) !== Deno.uid()) {
      close(rsync);
      continue;
    }
    const sending = relay(rsync, (bytes) => writeAll(connection, bytes)).catch(() => {});
    try {
      await relay(connection, async (bytes) => {
        onBytes(bytes.length);
        await writeAll(rsync, bytes);
      });
    } finally {
      close(rsync);
      await sending;
    }
    return;
  }
}

/**
 * Serves a folder to {@link receiveFolder}. rsync is confined to the folder, so the other node
 * cannot follow links out of it. A single file is served as a folder with only that file.
 * @throws FleetError unavailable
 */
export async function sendFolder(
  connection: Duplex,
  path: string,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  signal.addEventListener("abort", () => close(connection), { once: true });
  const { isFile } = await Deno.stat(path);
  const temporary = await Deno.makeTempDir({ prefix: "fleet-rsync-" });
  try {
    const filterFile = isFile ? `${temporary}/shown` : undefined;
    await Deno.writeTextFile(`${temporary}/settings`, daemonSettings(filterFile));
    if (filterFile) await Deno.writeTextFile(filterFile, `+ /${patternOf(path)}\n- *\n`);
    const args = ["--server", "--daemon", `--config=${temporary}/settings`, "."];
    const child = startRsync(args, signal, isFile ? dirname(path) : path);
    const errorText = firstText(child.stderr);
    const feeding = feedInput(child, connection).catch(() => {});
    // Hold back a connection error until rsync has exited: rsync's own message takes precedence.
    const broken = await relayStream(child.stdout, connection)
      .then(() => undefined, (error: unknown) => ({ error }));
    const { code } = await child.status;
    close(connection);
    await feeding;
    signal.throwIfAborted();
    if (code !== 0 && code !== VANISHED) throw failure(await errorText);
    if (broken) throw broken.error;
  } finally {
    await Deno.remove(temporary, { recursive: true });
  }
}

/** Copies the connection's bytes to the child's standard input, and then closes that input. */
async function feedInput(child: Deno.ChildProcess, connection: Duplex): Promise<void> {
  const writer = child.stdin.getWriter();
  try {
    await relay(connection, (bytes) => writer.write(bytes.slice()));
  } finally {
    await writer.close();
  }
}

/** A filter pattern for the file's name. A backslash only escapes in a pattern with a wildcard. */
function patternOf(path: string): string {
  const name = basename(path);
  return /[*?[]/.test(name) ? name.replace(/[*?[\\]/g, "\\$&") : name;
}
