/**
 * Sends HTTPS requests to a site as fast as it answers, using keep-alive connections like a
 * browser. Stops when FOLDER is removed, and prints the result as JSON. Run it on a lab host:
 *
 *     deno run -A web_load.ts FOLDER CONNECTIONS SITE ROOT_FILE ADDRESS...
 */
import type { LoadPlace, LoadResult } from "./http_load.ts";

/** Time limit for a request, including the time to connect. */
const TIMEOUT_MS = 20_000;
/**
 * A connection is closed after this many requests, so that new connections are opened all the time.
 */
const MAX_REQUESTS = 200;

class Visitor {
  readonly #site: string;
  readonly #root: string;
  readonly #address: string;
  #connection: Deno.TlsConn | undefined;
  #requests = 0;

  constructor(site: string, root: string, address: string) {
    this.#site = site;
    this.#root = root;
    this.#address = address;
  }

  /**
   * Sends a request. If the server has closed an idle connection, repeats the request once on a new
   * connection, like a browser.
   */
  async ask(): Promise<void> {
    const isOld = this.#connection !== undefined;
    try {
      await this.#once();
    } catch (error) {
      this.close();
      if (!isOld || !(error instanceof Closed)) throw error;
      await this.#once();
    }
  }

  close(): void {
    try {
      this.#connection?.close();
    } catch { /* The connection is closed already. */ }
    this.#connection = undefined;
  }

  async #once(): Promise<void> {
    const late = new AbortController();
    const timer = setTimeout(() => {
      late.abort();
      this.close();
    }, TIMEOUT_MS);
    try {
      const connection = this.#connection ?? await this.#open(late.signal);
      const request = `GET / HTTP/1.1\r\nHost: ${this.#site}\r\n\r\n`;
      await connection.write(new TextEncoder().encode(request)).catch(() => {
        throw new Closed("closed");
      });
      const buffer = new Uint8Array(16_384);
      let text = "";
      for (;;) {
        const n = await connection.read(buffer).catch((error) => {
          if (text === "") throw new Closed(String(error));
          throw error;
        });
        if (n === null) {
          throw text === "" ? new Closed("an empty answer") : new Error("a cut answer");
        }
        text += new TextDecoder().decode(buffer.subarray(0, n));
        const head = text.indexOf("\r\n\r\n");
        if (head < 0) continue;
        const length = Number(/content-length: (\d+)/i.exec(text)?.[1] ?? 0);
        if (text.length - head - 4 >= length) break;
      }
      const status = text.slice(0, text.indexOf("\r\n"));
      if (!/^HTTP\/1\.1 200/.test(status)) {
        throw new Error(`${status} ${text.slice(text.indexOf("\r\n\r\n") + 4).trim()}`);
      }
      if (/^connection: close/im.test(text) || ++this.#requests % MAX_REQUESTS === 0) this.close();
    } catch (error) {
      // If our own timeout closed the connection, throw a different error so that `ask` does not
      // retry.
      throw late.signal.aborted ? new Error(`no answer in ${TIMEOUT_MS / 1_000} s`) : error;
    } finally {
      clearTimeout(timer);
    }
  }

  async #open(signal: AbortSignal): Promise<Deno.TlsConn> {
    const plain = await Deno.connect({ hostname: this.#address, port: 443, signal });
    const secure = await Deno.startTls(plain, { hostname: this.#site, caCerts: [this.#root] });
    // Store the connection before the handshake, so that the timeout can close it.
    this.#connection = secure;
    await secure.handshake();
    return secure;
  }
}

class Closed extends Error {}

async function run(folder: string, count: number, site: string, root: string, addresses: string[]) {
  const began = performance.now();
  const times: number[] = [];
  const failures: Record<string, number> = {};
  let bad = 0;
  let goOn = true;
  const watch = setInterval(() => {
    try {
      Deno.statSync(folder);
    } catch {
      goOn = false;
    }
  }, 50);
  await Promise.all(Array.from({ length: count }, async (_, i) => {
    const address = addresses[i % addresses.length]!;
    const visitor = new Visitor(site, root, address);
    while (goOn) {
      const start = performance.now();
      try {
        await visitor.ask();
        times.push(performance.now() - start);
      } catch (error) {
        bad++;
        const said = `${address}: ${error instanceof Error ? error.message : error}`;
        failures[said] = (failures[said] ?? 0) + 1;
      }
    }
    visitor.close();
  }));
  clearInterval(watch);
  times.sort((a, b) => a - b);
  const at = (share: number) => Number((times[Math.floor(times.length * share)] ?? 0).toFixed(2));
  const ms = Math.round(performance.now() - began);
  const result: LoadResult = { good: times.length, bad, ms, p50: at(0.5), p99: at(0.99), failures };
  console.log(JSON.stringify(result));
}

/** Starts the load from a host; `stop` ends it and returns the result. */
export async function startWebLoad(
  place: LoadPlace,
  { connections, site, root, addresses }: {
    readonly connections: number;
    readonly site: string;
    /** Path of the root CA certificate that signed the site's certificate. */
    readonly root: string;
    readonly addresses: readonly string[];
  },
): Promise<{ stop(): Promise<LoadResult> }> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-load-" });
  const script = new URL(import.meta.url).pathname;
  const command = [Deno.execPath(), "run", "-A", "--no-check", script, folder, `${connections}`];
  const running = place.exec([...command, site, root, ...addresses], { timeoutMs: 15 * 60_000 });
  return {
    stop: async () => {
      await Deno.remove(folder, { recursive: true });
      const { code, stdout, stderr } = await running;
      if (code !== 0) throw new Error(`the load generator: ${stderr}`);
      return JSON.parse(stdout) as LoadResult;
    },
  };
}

if (import.meta.main) {
  const [folder = "", count = "1", site = "", root = "", ...addresses] = Deno.args;
  await run(folder, Number(count), site, await Deno.readTextFile(root), addresses);
}
