/** A connection that can be half-closed, such as Deno's unix and TCP connections. */
export interface Duplex {
  /** Resolves to null when the other side has finished sending. */
  read(buffer: Uint8Array): Promise<number | null>;
  write(bytes: Uint8Array): Promise<number>;
  closeWrite(): Promise<void>;
  close(): void;
}

const BUFFER = 64 * 1024;

export async function writeAll(to: Pick<Duplex, "write">, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.length;) {
    done += await to.write(done === 0 ? bytes : bytes.subarray(done));
  }
}

/** The bytes that arrive on a connection, after `first`. */
export async function* chunksOf(from: Duplex, first?: Uint8Array): AsyncGenerator<Uint8Array> {
  if (first?.length) yield first;
  const buffer = new Uint8Array(BUFFER);
  for (let n = await from.read(buffer); n !== null; n = await from.read(buffer)) {
    yield buffer.slice(0, n);
  }
}

/**
 * Copies bytes until `from` reaches the end of its stream, then closes `to` for writing. Each write
 * is awaited, so a slow receiver slows the sender down.
 */
export async function pump(from: Duplex, to: Duplex): Promise<void> {
  const buffer = new Uint8Array(BUFFER);
  for (let n = await from.read(buffer); n !== null; n = await from.read(buffer)) {
    await writeAll(to, buffer.subarray(0, n));
  }
  await to.closeWrite();
}

/**
 * Sends `first` to the engine, then copies bytes in both directions until the engine has sent
 * everything. A client that has finished sending still gets its answer.
 */
export async function splice(client: Duplex, engine: Duplex, first: Uint8Array): Promise<void> {
  if (first.length > 0) await writeAll(engine, first);
  const upstream = pump(client, engine).catch(() => {});
  try {
    await pump(engine, client);
  } catch {
    // One side is gone; both connections are closed below.
  } finally {
    close(engine);
    close(client);
  }
  await upstream;
}

export function close(connection: Duplex): void {
  try {
    connection.close();
  } catch {
    // Closed already.
  }
}
