import { printable } from "@/src/base/printable.ts";
import type { OutputStream } from "./environment.ts";

const encoder = new TextEncoder();

/** Wraps a byte stream and adds methods for writing text. */
export function outputStream(
  stream: Pick<OutputStream, "writeBytes" | "isTTY" | "columns" | "size">,
): OutputStream {
  const draw = (text: string) => stream.writeBytes(encoder.encode(text));
  return { ...stream, draw, write: (text) => draw(printable(text)) };
}
