/** The connections over which a patch travels: between two nodes, and to their helpers. */
import { close, type Duplex, writeAll } from "@/src/base/duplex.ts";
import { FleetError } from "@/src/base/errors.ts";
import { advanced } from "@/src/adapters/host/progress.ts";

const MAX_FRAME_BYTES = 16 * 1024 * 1024;
/** With more unread frames, nothing is read, which slows the sender down. */
const MAX_UNREAD = 8;
const KEEP_ALIVE_MS = 5_000;
const SILENCE_MS = 60_000;
/** In place of a length, this says that the work on the other node advances. */
const PROGRESS_MARK = 0xffff_ffff;

/**
 * A frame is a length and that many bytes. Empty frames show that the other node is alive while it
 * reads large files.
 */
export class Channel {
  /** Runs when the other node says that its work advances. */
  onProgress: () => void = advanced;
  readonly #connection: Duplex;
  readonly #endText: string;
  readonly #ended = new AbortController();
  readonly #unread: Uint8Array[] = [];
  readonly #timer: ReturnType<typeof setInterval>;
  #wake = () => {};
  #readOn = () => {};
  #writing: Promise<void> = Promise.resolve();
  #silentMs = 0;

  /** @param endText the message of the error with which the channel ends */
  constructor(connection: Duplex, endText = "the connection between the nodes was lost") {
    this.#connection = connection;
    this.#endText = endText;
    this.#timer = setInterval(() => {
      if (this.#unread.length < MAX_UNREAD) this.#silentMs += KEEP_ALIVE_MS;
      if (this.#silentMs > SILENCE_MS) this.close();
      else void this.sendBytes(new Uint8Array());
    }, KEEP_ALIVE_MS);
    this.#read().catch(() => this.close());
  }

  /** Aborts when the connection has ended. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Never fails: a broken connection shows at the next {@link receiveBytes}. */
  sendBytes(bytes: Uint8Array): Promise<void> {
    const frame = new Uint8Array(4 + bytes.length);
    new DataView(frame.buffer).setUint32(0, bytes.length);
    frame.set(bytes, 4);
    return this.#write(frame);
  }

  /** Tells the other node that the work advances. */
  sendProgress(): void {
    void this.#write(new Uint8Array(Uint32Array.of(PROGRESS_MARK).buffer));
  }

  /** Queues the frame behind earlier ones, so that frames never interleave. */
  #write(frame: Uint8Array): Promise<void> {
    this.#writing = this.#writing
      .then(() => writeAll(this.#connection, frame))
      .catch(() => this.close());
    return this.#writing;
  }

  /** @throws FleetError unavailable if the connection has ended */
  async receiveBytes(signal?: AbortSignal): Promise<Uint8Array> {
    const either = AbortSignal.any(signal ? [this.signal, signal] : [this.signal]);
    while (this.#unread.length === 0) {
      either.throwIfAborted();
      const { promise, resolve } = Promise.withResolvers<void>();
      const wake = () => resolve();
      this.#wake = wake;
      either.addEventListener("abort", wake);
      await promise;
      either.removeEventListener("abort", wake);
    }
    this.#readOn();
    return this.#unread.shift()!;
  }

  /** Discards frames until the other side closes the connection, or `signal` aborts. */
  async untilClosed(signal?: AbortSignal): Promise<void> {
    try {
      for (;;) await this.receiveBytes(signal);
    } catch {
      this.close();
    }
  }

  close(): void {
    clearInterval(this.#timer);
    close(this.#connection);
    this.#ended.abort(new FleetError("unavailable", this.#endText));
  }

  async #read(): Promise<void> {
    while (true) {
      if (this.#unread.length >= MAX_UNREAD) await new Promise<void>((go) => this.#readOn = go);
      const length = new DataView((await this.#readExactly(4)).buffer).getUint32(0);
      if (length === PROGRESS_MARK) this.onProgress();
      if (length === 0 || length === PROGRESS_MARK) continue;
      if (length > MAX_FRAME_BYTES) break;
      this.#unread.push(await this.#readExactly(length));
      this.#wake();
    }
    this.close();
  }

  async #readExactly(count: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(count);
    for (let filled = 0; filled < count;) {
      const n = await this.#connection.read(bytes.subarray(filled));
      if (n === null) throw new FleetError("unavailable", "the connection has ended");
      filled += n;
      this.#silentMs = 0;
    }
    return bytes;
  }
}
