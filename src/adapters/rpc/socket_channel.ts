import type { OnReadOpts } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Channel, ChannelEvents } from "./connection.ts";

const READ_BYTES = 128 * 1024;

/**
 * Makes a socket read into one buffer, instead of allocating a new one for each read. This saves a
 * quarter of the receiver's processor time in large transfers. Pass it as the option `onread`.
 */
export class OneBufferReader implements OnReadOpts {
  readonly buffer = new Uint8Array(READ_BYTES);
  /** Copies of what arrived between the end of the handshake and {@link start}. */
  readonly #early: Uint8Array[] = [];
  #onData = (chunk: Uint8Array): void => void this.#early.push(chunk.slice());

  readonly callback = (count: number): boolean => {
    this.#onData(this.buffer.subarray(0, count));
    return true;
  };

  start(onData: (chunk: Uint8Array) => void): void {
    this.#onData = onData;
    for (const chunk of this.#early.splice(0)) onData(chunk);
  }
}

/**
 * Turns a TLS socket into the byte channel of a connection. If the socket was opened with a
 * `reader`, pass that reader here.
 *
 * The socket is never paused, because Deno keeps reading a paused TLS socket into memory. Instead,
 * the streams' flow-control windows limit what a peer can send.
 */
export function socketChannel(socket: TLSSocket, reader?: OneBufferReader): Channel {
  let error: Error | undefined;
  let closed = false;
  return {
    write: (bytes) => closed || socket.write(bytes),
    get backlogBytes() {
      return socket.writableLength;
    },
    end: () => void socket.end(),
    destroy: () => void socket.destroy(),
    start(events: ChannelEvents) {
      const close = () => {
        if (closed) return;
        closed = true;
        socket.destroy();
        events.onClose(error);
      };
      socket.setNoDelay(true);
      socket.on("data", (chunk: Uint8Array) => {
        events.onData(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength));
      });
      socket.on("drain", () => events.onDrain());
      socket.on("error", (cause: Error) => {
        error ??= cause;
      });
      // Close the connection when the peer ends its side. Only streams support half-close.
      socket.on("end", close);
      socket.on("close", close);
      reader?.start((chunk) => events.onData(chunk));
      if (socket.destroyed) queueMicrotask(close);
    },
  };
}
