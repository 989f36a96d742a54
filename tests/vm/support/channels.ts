import type { Output } from "@/src/adapters/lab_hosts/process.ts";

/**
 * The connections to the shells of a virtual machine. Each shell runs one script at a time. If a
 * script times out, its shell is not reused, because it may still be busy.
 */
export class Channels {
  readonly #machine: string;
  readonly #idle: Deno.UnixConn[] = [];
  readonly #waiting: PromiseWithResolvers<Deno.UnixConn>[] = [];
  /** Number of usable shells, whether idle or busy. */
  #usable = 0;

  constructor(machine: string) {
    this.#machine = machine;
  }

  add(connection: Deno.UnixConn): void {
    this.#usable++;
    this.#release(connection);
  }

  /**
   * Runs a script as soon as a shell is free.
   * @throws Error if the script times out, the machine stops, or no usable shell is left
   */
  async run(script: string, timeoutMs: number): Promise<Output> {
    const connection = await this.#next();
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      connection.close();
    }, timeoutMs);
    try {
      const output = await answer(connection, script);
      this.#release(connection);
      return output;
    } catch (cause) {
      if (!isLate) connection.close();
      this.#lose();
      const reason = isLate ? `no answer within ${timeoutMs / 1000} s` : "the machine has ended";
      throw new Error(`${this.#machine}: ${reason}: ${script}`, { cause });
    } finally {
      clearTimeout(timer);
    }
  }

  /** Closes the connections to all idle shells. */
  close(): void {
    for (const connection of this.#idle.splice(0)) {
      connection.close();
      this.#lose();
    }
  }

  async #next(): Promise<Deno.UnixConn> {
    if (this.#usable === 0) throw this.#noneLeft();
    const idle = this.#idle.pop();
    if (idle) return idle;
    const next = Promise.withResolvers<Deno.UnixConn>();
    this.#waiting.push(next);
    return await next.promise;
  }

  #release(connection: Deno.UnixConn): void {
    const next = this.#waiting.shift();
    if (next) next.resolve(connection);
    else this.#idle.push(connection);
  }

  #lose(): void {
    this.#usable--;
    if (this.#usable > 0) return;
    for (const { reject } of this.#waiting.splice(0)) reject(this.#noneLeft());
  }

  #noneLeft(): Error {
    return new Error(
      `${this.#machine}: no shell is left: the machine is off, or earlier scripts did not end`,
    );
  }
}

/** Sends a script in base64 as one line, and receives `code:stdout:stderr`. */
async function answer(connection: Deno.UnixConn, script: string): Promise<Output> {
  let line = new TextEncoder().encode(`${new TextEncoder().encode(script).toBase64()}\n`);
  while (line.length > 0) line = line.subarray(await connection.write(line));
  const [code, stdout, stderr] = (await readLine(connection)).split(":");
  return { code: Number(code), stdout: decode(stdout!), stderr: decode(stderr!) };
}

async function readLine(connection: Deno.UnixConn): Promise<string> {
  const decoder = new TextDecoder();
  const part = new Uint8Array(64 * 1024);
  let text = "";
  while (!text.endsWith("\n")) {
    const count = await connection.read(part);
    if (count === null) throw new Error("the connection has ended");
    text += decoder.decode(part.subarray(0, count));
  }
  return text.trimEnd();
}

const decode = (text: string) => new TextDecoder().decode(Uint8Array.fromBase64(text));
