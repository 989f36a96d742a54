import { close, writeAll } from "../../base/duplex.ts";
import type { Duplex } from "../../base/duplex.ts";
import { connectedUser } from "../../base/connected_user.ts";
import { FleetError } from "../../base/errors.ts";
import { relay, relayStream } from "./relay.ts";

/**
 * rsync's exit code when source files vanished during the copy. This happens if a program is still
 * using the folder.
 */
const VANISHED = 24;
const MAX_ERROR_CHARS = 2_000;
const LOOPBACK = "127.0.0.1";
/**
 * Options that make rsync copy all properties of files: owners, links, devices, access lists,
 * attributes. Modification times are compared to the nanosecond, because a database can change a
 * file many times a second without changing the file's size.
 */
const OPTIONS = [
  ...["-aHAX", "--numeric-ids", "--delete", "--partial"],
  ...["--modify-window=-1", "--timeout=60"],
];

export interface Receiving {
  /** The destination folder, which becomes an exact copy of the sender's folder. */
  readonly folder: string;
  /**
   * A reference folder on this node. Identical files in it are hard-linked instead of transferred.
   */
  readonly like?: string | undefined;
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
  const { folder, like, compare = false, holes = true, onBytes, signal } = receiving;
  await Deno.mkdir(folder, { recursive: true });
  const listener = Deno.listen({ hostname: LOOPBACK, port: 0 });
  const { port } = listener.addr as Deno.NetAddr;
  const child = start([
    ...OPTIONS,
    ...(holes ? ["--sparse"] : []),
    ...(compare ? ["--dry-run", "--itemize-changes"] : []),
    ...(like === undefined ? [] : [`--link-dest=${like}`]),
    `rsync://${LOOPBACK}:${port}/data/`,
    `${folder}/`,
  ], signal);
  const [said, wrong] = [firstText(child.stdout), firstText(child.stderr)];
  // Ignore errors from `join`: rsync then fails too, and reports the reason.
  const joined = join(listener, connection, onBytes).catch(() => {});
  const { code } = await child.status;
  close(connection);
  listener.close();
  await joined;
  signal.throwIfAborted();
  if (code !== 0 && code !== VANISHED) throw failure(await wrong);
  const different = (await said).split("\n").find((line) => line.trim() !== "");
  if (compare && different) {
    throw new FleetError("unavailable", `the copy differs from the data: ${different.trim()}`);
  }
}

/**
 * Relays bytes between the local rsync and the other node. Connections from other Unix users are
 * refused.
 */
async function join(
  listener: Deno.TcpListener,
  connection: Duplex,
  onBytes: (count: number) => void,
): Promise<void> {
  const own = { hostname: LOOPBACK, port: (listener.addr as Deno.NetAddr).port };
  for (;;) {
    const rsync = await listener.accept();
    if (connectedUser(rsync.remoteAddr as Deno.NetAddr, own) !== Deno.uid()) {
      close(rsync);
      continue;
    }
    const upwards = relay(rsync, (bytes) => writeAll(connection, bytes)).catch(() => {});
    try {
      await relay(connection, async (bytes) => {
        onBytes(bytes.length);
        await writeAll(rsync, bytes);
      });
    } finally {
      close(rsync);
      await upwards;
    }
    return;
  }
}

/**
 * Serves a folder to {@link receiveFolder}. rsync is confined to the folder, so the other node
 * cannot follow links out of it.
 * @throws FleetError unavailable
 */
export async function sendFolder(
  connection: Duplex,
  folder: string,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  signal.addEventListener("abort", () => close(connection), { once: true });
  const settings = await Deno.makeTempFile({ prefix: "fleet-rsync-" });
  try {
    await Deno.writeTextFile(settings, settingsFor(folder));
    const child = start(["--server", "--daemon", `--config=${settings}`, "."], signal);
    const wrong = firstText(child.stderr);
    const upwards = (async () => {
      const writer = child.stdin.getWriter();
      try {
        await relay(connection, (bytes) => writer.write(bytes.slice()));
      } finally {
        await writer.close();
      }
    })().catch(() => {});
    // Hold back a connection error until rsync has exited: rsync's own message takes precedence.
    const broken = await relayStream(child.stdout, connection)
      .then(() => undefined, (error: unknown) => ({ error }));
    const { code } = await child.status;
    close(connection);
    await upwards;
    signal.throwIfAborted();
    if (code !== 0 && code !== VANISHED) throw failure(await wrong);
    if (broken) throw broken.error;
  } finally {
    await Deno.remove(settings);
  }
}

const settingsFor = (folder: string): string =>
  [
    ...["use chroot = yes", "uid = 0", "gid = 0", "read only = yes", "list = no"],
    ...["munge symlinks = no", "log file = /dev/null", "[data]", `path = ${folder}`, ""],
  ].join("\n");

/** Starts rsync without the agent's environment variables, which could name a proxy. */
function start(args: readonly string[], signal: AbortSignal): Deno.ChildProcess {
  return new Deno.Command("rsync", {
    args: [...args],
    clearEnv: true,
    env: { PATH: Deno.env.get("PATH") ?? "/usr/sbin:/usr/bin:/sbin:/bin", LC_ALL: "C" },
    stdin: args.includes("--server") ? "piped" : "null",
    stdout: "piped",
    stderr: "piped",
    signal,
  }).spawn();
}

async function firstText(stream: ReadableStream<Uint8Array>): Promise<string> {
  let text = "";
  const decoder = new TextDecoder();
  for await (const bytes of stream) {
    if (text.length < MAX_ERROR_CHARS) text += decoder.decode(bytes, { stream: true });
  }
  return text.slice(0, MAX_ERROR_CHARS);
}

/**
 * Builds an error from rsync's output. Prefers the lines before the final summary, because only
 * those lines name the affected files.
 */
function failure(text: string): FleetError {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  const told = lines.filter((line) => !line.startsWith("rsync error:"));
  const shown = (told.length > 0 ? told : lines).slice(0, 3).join("; ");
  return new FleetError("unavailable", `the copy failed: ${shown || "rsync gave no reason"}`);
}
