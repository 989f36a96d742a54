import type { Duplex } from "@/src/base/duplex.ts";

/**
 * One direction of an in-memory connection. `write` waits until the other end has read all bytes.
 */
class Pipe {
  #bytes: Uint8Array = new Uint8Array(0);
  #ended = false;
  #broken = false;
  #change = Promise.withResolvers<void>();

  async read(buffer: Uint8Array): Promise<number | null> {
    while (this.#bytes.length === 0) {
      if (this.#broken) throw new Deno.errors.ConnectionReset("closed");
      if (this.#ended) return null;
      await this.#change.promise;
    }
    const count = Math.min(buffer.length, this.#bytes.length);
    buffer.set(this.#bytes.subarray(0, count));
    this.#bytes = this.#bytes.subarray(count);
    this.#notify();
    return count;
  }

  async write(bytes: Uint8Array): Promise<number> {
    this.#bytes = bytes;
    this.#notify();
    while (this.#bytes.length > 0 && !this.#broken) await this.#change.promise;
    if (this.#broken) throw new Deno.errors.BrokenPipe("closed");
    return bytes.length;
  }

  end(): void {
    this.#ended = true;
    this.#notify();
  }

  break(): void {
    this.#broken = true;
    this.#notify();
  }

  #notify(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }
}

/** Returns both ends of an unbuffered in-memory connection. */
export function duplexPair(): [Duplex, Duplex] {
  const [there, back] = [new Pipe(), new Pipe()];
  const end = (input: Pipe, output: Pipe): Duplex => ({
    read: (buffer) => input.read(buffer),
    write: (bytes) => output.write(bytes),
    closeWrite: () => Promise.resolve(output.end()),
    close: () => {
      output.end();
      input.break();
    },
  });
  return [end(back, there), end(there, back)];
}
