/**
 * Opens WebSockets to a site and keeps sending text on each of them, until the file `open` is
 * removed from the given folder. Then prints a {@link SocketsResult} as JSON. Run on a lab's host:
 *
 *     deno run -A web_sockets.ts FOLDER COUNT SITE ROOT_FILE ADDRESS...
 */
import type { LoadPlace } from "./http_load.ts";

export interface SocketsResult {
  /** Number of sockets that were open at the end. */
  readonly open: number;
  /**
   * For each socket that was dropped, the time of the drop. Measured in ms from the moment when the
   * last socket finished opening.
   */
  readonly cutAfterMs: readonly number[];
}

const TALK_EVERY_MS = 500;
const OPENED_AT_ONCE = 10;

async function read(connection: Deno.TlsConn, until: string): Promise<void> {
  const buffer = new Uint8Array(4_096);
  let text = "";
  while (!text.includes(until)) {
    const n = await connection.read(buffer);
    if (n === null) throw new Error("cut");
    text += new TextDecoder().decode(buffer.subarray(0, n));
  }
  if (until === "\r\n\r\n" && !text.startsWith("HTTP/1.1 101")) throw new Error(text);
}

async function run(folder: string, count: number, site: string, root: string, addresses: string[]) {
  const write = (connection: Deno.TlsConn, text: string) =>
    connection.write(new TextEncoder().encode(text));
  const open = async (i: number) => {
    const [hostname = "", port = "443"] = addresses[i % addresses.length]!.split(":");
    const plain = await Deno.connect({ hostname, port: Number(port) });
    const socket = await Deno.startTls(plain, { hostname: site, caCerts: [root] });
    await write(
      socket,
      `GET / HTTP/1.1\r\nHost: ${site}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n` +
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
    );
    await read(socket, "\r\n\r\n");
    return socket;
  };
  const all: Deno.TlsConn[] = [];
  // Open the sockets in small groups. The site's server starts a shell for each socket, and refuses
  // connections if too many arrive at once.
  while (all.length < count) {
    const group = Math.min(OPENED_AT_ONCE, count - all.length);
    all.push(...await Promise.all(Array.from({ length: group }, (_, i) => open(all.length + i))));
  }
  const began = performance.now();
  await Deno.writeTextFile(`${folder}/open`, "");
  let goOn = true;
  const cutAfterMs: number[] = [];
  const talks = all.map(async (socket, i) => {
    try {
      while (goOn) {
        await write(socket, `word ${i}\n`);
        await read(socket, `word ${i}\n`);
        await new Promise((resolve) => setTimeout(resolve, TALK_EVERY_MS));
      }
      socket.close();
    } catch {
      cutAfterMs.push(Math.round(performance.now() - began));
      await Deno.writeTextFile(`${folder}/ended`, `${cutAfterMs.length}`).catch(() => {});
    }
  });
  while (goOn) {
    await new Promise((resolve) => setTimeout(resolve, 50));
    goOn = await Deno.stat(`${folder}/open`).then(() => true, () => false);
  }
  await Promise.all(talks);
  const result: SocketsResult = {
    open: count - cutAfterMs.length,
    cutAfterMs: cutAfterMs.sort((a, b) => a - b),
  };
  console.log(JSON.stringify(result));
}

export interface OpenSockets {
  /** The number of sockets that have closed so far. */
  ended(): number;
  stop(): Promise<SocketsResult>;
}

/**
 * Opens `count` WebSockets to `site` from a lab host. Call `stop` on the returned object to close
 * the sockets and get the result.
 */
export async function openSockets(
  place: LoadPlace,
  { count, site, root, addresses }: {
    readonly count: number;
    readonly site: string;
    /** Path of the root CA certificate that signed the site's certificate. */
    readonly root: string;
    readonly addresses: readonly string[];
  },
): Promise<OpenSockets> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-sockets-" });
  const script = new URL(import.meta.url).pathname;
  const command = [Deno.execPath(), "run", "-A", "--no-check", script, folder, `${count}`];
  const running = place.exec([...command, site, root, ...addresses], { timeoutMs: 15 * 60_000 });
  const isOpen = async () => {
    for (;;) {
      if (await Deno.stat(`${folder}/open`).then(() => true, () => false)) return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  };
  const failed = running.then(({ stderr }) => {
    throw new Error(`the sockets did not open: ${stderr}`);
  });
  await Promise.race([isOpen(), failed]);
  failed.catch(() => {});
  return {
    ended: () => {
      try {
        return Number(Deno.readTextFileSync(`${folder}/ended`));
      } catch {
        return 0;
      }
    },
    stop: async () => {
      await Deno.remove(`${folder}/open`);
      const { code, stdout, stderr } = await running;
      await Deno.remove(folder, { recursive: true });
      if (code !== 0) throw new Error(`the sockets: ${stderr}`);
      return JSON.parse(stdout) as SocketsResult;
    },
  };
}

if (import.meta.main) {
  const [folder = "", count = "1", site = "", root = "", ...addresses] = Deno.args;
  await run(folder, Number(count), site, await Deno.readTextFile(root), addresses);
}
