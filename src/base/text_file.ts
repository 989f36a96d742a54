// @ts-types="./exodus_bytes.d.ts"
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { FleetError } from "./errors.ts";

/**
 * Decodes a file as its byte-order mark says, or else as UTF-8. Any other encoding is refused,
 * because a wrong guess could corrupt a password.
 * @throws FleetError invalid, with the line number
 */
export function fileText(name: string, whole: Uint8Array): string {
  const encoding = getBOMEncoding(whole) ?? "utf-8";
  // A zero byte is a fault already, so the rest of a large binary file need not be decoded.
  const zeroAt = encoding === "utf-8" ? whole.indexOf(0) : -1;
  const bytes = zeroAt < 0 ? whole : whole.subarray(0, zeroAt + 1);
  try {
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    if (!text.includes("\0")) return text;
  } catch {
    // The message below names the line.
  }
  const lines = new TextDecoder(encoding).decode(bytes).split("\n");
  const line = lines.findIndex((text) => text.includes("\0") || text.includes("\uFFFD")) + 1;
  throw new FleetError(
    "invalid",
    `${name}:${line}: this line is not UTF-8: save the file as UTF-8`,
  );
}
