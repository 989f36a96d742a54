import type { TLSSocket } from "node:tls";
import type { Channel, ChannelEvents } from "./connection.ts";

/**
 * Turns a TLS socket into the byte channel of a connection. The socket is never paused, because a
 * paused TLS socket under Deno keeps reading into memory. The streams' windows limit what a peer
 * can send.
 */
export function socketChannel(socket: TLSSocket): Channel {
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
      if (socket.destroyed) queueMicrotask(close);
    },
  };
}
