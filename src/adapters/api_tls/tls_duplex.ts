import { Buffer } from "node:buffer";
import { isIP } from "node:net";
import { Duplex as NodeDuplex } from "node:stream";
import * as tls from "node:tls";

/** Limit for buffered decrypted bytes. Above it, reading from the client pauses. */
const MAX_UNREAD_BYTES = 256 * 1024;
/** Limit for encrypted bytes that are not yet sent. Above it, `write` waits. */
const MAX_UNSENT_BYTES = 256 * 1024;
const READ_BYTES = 64 * 1024;

/**
 * One side of a TLS connection, with backpressure: it reads from the other side only as fast as
 * `read` is called. Deno's TLS socket keeps reading while paused, so a client could exhaust memory
 * by uploading an image faster than the engine accepts it. This class therefore runs TLS over a
 * stream that it feeds itself.
 */
export class TlsDuplex {
  /** Resolves after the handshake; rejects when the handshake fails or the connection closes. */
  readonly secured: Promise<tls.TLSSocket>;
  readonly #conn: Deno.Conn;
  readonly #wire: NodeDuplex;
  #socket: tls.TLSSocket | undefined;
  readonly #unread: Uint8Array[] = [];
  #unreadBytes = 0;
  #unsentBytes = 0;
  #ended = false;
  #closed = false;
  /**
   * Rejects the pending write. Called on close, because the runtime never calls a write's callback
   * once the connection is closed.
   */
  #failWrite: () => void = () => {};
  #changed = Promise.withResolvers<void>();
  readonly #rejectHandshake: (error: Error) => void;

  constructor(conn: Deno.Conn, options: tls.TlsOptions | { client: tls.ConnectionOptions }) {
    this.#conn = conn;
    this.#wire = this.#makeWire();
    const secured = Promise.withResolvers<tls.TLSSocket>();
    this.secured = secured.promise;
    this.secured.catch(() => {});
    this.#rejectHandshake = secured.reject;
    const fail = (error: Error) => {
      secured.reject(error);
      this.close();
    };
    const succeed = (socket: tls.TLSSocket) => {
      this.#attach(socket);
      secured.resolve(socket);
    };
    if ("client" in options) {
      const { host = "" } = options.client;
      const name = isIP(host) ? {} : { servername: host };
      const socket = tls.connect({ ...options.client, ...name, socket: this.#wire });
      socket.on("error", fail).once("secureConnect", () => succeed(socket));
    } else {
      // This server only performs the handshake on our stream and checks the client's certificate.
      // It never listens on a port.
      tls.createServer(options).once("tlsClientError", fail).once("secureConnection", succeed)
        .emit("connection", this.#wire);
    }
    void this.#feed();
  }

  #attach(socket: tls.TLSSocket): void {
    this.#socket = socket;
    socket.on("error", () => this.close());
    socket.once("close", () => this.close());
    socket.on("data", (bytes: Uint8Array) => {
      this.#unread.push(bytes);
      this.#unreadBytes += bytes.length;
      this.#tell();
    });
    socket.once("end", () => {
      this.#ended = true;
      this.#tell();
    });
  }

  async read(buffer: Uint8Array): Promise<number | null> {
    for (;;) {
      const first = this.#unread[0];
      if (first) {
        const taken = Math.min(first.length, buffer.length);
        buffer.set(first.subarray(0, taken));
        if (taken === first.length) this.#unread.shift();
        else this.#unread[0] = first.subarray(taken);
        this.#unreadBytes -= taken;
        this.#tell();
        return taken;
      }
      if (this.#ended || this.#closed) return null;
      await this.#changed.promise;
    }
  }

  async write(bytes: Uint8Array): Promise<number> {
    const socket = this.#socket;
    if (this.#closed || !socket) throw new Error("the client is gone");
    // Copy the bytes, because the caller reuses its buffer.
    const copy = Buffer.from(bytes);
    await new Promise<void>((resolve, reject) => {
      socket.write(copy, (error) => error ? reject(error) : resolve());
      this.#failWrite = () => reject(new Error("the client is gone"));
    });
    while (this.#unsentBytes > MAX_UNSENT_BYTES) {
      if (this.#closed) throw new Error("the client is gone");
      await this.#changed.promise;
    }
    return bytes.length;
  }

  closeWrite(): Promise<void> {
    if (!this.#closed) this.#socket?.end();
    return Promise.resolve();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#rejectHandshake(new Error("the connection was closed"));
    this.#socket?.destroy();
    this.#wire.destroy();
    try {
      this.#conn.close();
    } catch {
      // The client has already closed the connection.
    }
    this.#failWrite();
    this.#tell();
  }

  /**
   * Sends any pending data, then waits for the client to close its side. Closes the connection when
   * the client has done so, or after `timeoutMs` at the latest.
   */
  async finish(timeoutMs: number): Promise<void> {
    this.#socket?.end();
    const timer = setTimeout(() => this.close(), timeoutMs);
    const sink = new Uint8Array(READ_BYTES);
    while (await this.read(sink).catch(() => null) !== null);
    clearTimeout(timer);
    this.close();
  }

  #makeWire(): NodeDuplex {
    return new NodeDuplex({
      read: () => {},
      write: (chunk: Uint8Array, _encoding, done) => {
        this.#unsentBytes += chunk.length;
        this.#send(chunk).then(() => done(), done);
      },
      final: (done) => {
        this.#conn.closeWrite().then(() => done(), () => done());
      },
    });
  }

  async #send(chunk: Uint8Array): Promise<void> {
    for (let sent = 0; sent < chunk.length;) sent += await this.#conn.write(chunk.subarray(sent));
    this.#unsentBytes -= chunk.length;
    this.#tell();
  }

  /**
   * Passes the client's encrypted bytes to TLS, and pauses while too many decrypted bytes are
   * unread.
   */
  async #feed(): Promise<void> {
    try {
      for (;;) {
        while (this.#unreadBytes > MAX_UNREAD_BYTES && !this.#closed) await this.#changed.promise;
        if (this.#closed) return;
        const buffer = Buffer.alloc(READ_BYTES);
        const count = await this.#conn.read(buffer);
        if (this.#closed) return;
        if (count === null) return void this.#wire.push(null);
        this.#wire.push(buffer.subarray(0, count));
        // Decryption happens in later turns of the event loop. Wait for it, so that `#unreadBytes`
        // includes these bytes before more are read.
        await new Promise((resolve) => setImmediate(resolve));
      }
    } catch {
      this.close();
    }
  }

  #tell(): void {
    const before = this.#changed;
    this.#changed = Promise.withResolvers<void>();
    before.resolve();
  }
}
