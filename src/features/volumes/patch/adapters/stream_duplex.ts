/** Joins the two pipes between an agent and its helper process into one connection. */
import type { Duplex } from "@/src/base/duplex.ts";

export function duplexOf(from: ReadableStream<Uint8Array>, to: WritableStream<Uint8Array>): Duplex {
  const reader = from.getReader();
  const writer = to.getWriter();
  let rest: Uint8Array = new Uint8Array();
  return {
    async read(buffer: Uint8Array): Promise<number | null> {
      if (rest.length === 0) {
        const { done, value } = await reader.read();
        if (done) return null;
        rest = value;
      }
      const count = Math.min(buffer.length, rest.length);
      buffer.set(rest.subarray(0, count));
      rest = rest.subarray(count);
      return count;
    },
    write: (bytes) => writer.write(bytes).then(() => bytes.length),
    closeWrite: () => writer.close(),
    close(): void {
      reader.cancel().catch(() => {});
      writer.abort().catch(() => {});
    },
  };
}
