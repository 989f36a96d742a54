import { FleetError } from "./errors.ts";

/** Byte-order marks and their encodings. */
const MARKS: readonly (readonly [bytes: readonly number[], encoding: string])[] = [
  [[0xff, 0xfe], "utf-16le"],
  [[0xfe, 0xff], "utf-16be"],
];

const LINE_END = 10;

/**
 * Decodes a file as UTF-8, or as UTF-16 if it has a UTF-16 byte-order mark (PowerShell writes such
 * files). Other encodings are rejected, because a wrong guess could silently corrupt a password.
 * @throws FleetError invalid, with the line number
 */
export function fileText(name: string, bytes: Uint8Array): string {
  const marked = MARKS.find(([mark]) => mark.every((byte, i) => bytes[i] === byte));
  if (marked) return new TextDecoder(marked[1]).decode(bytes);
  if (bytes.includes(0)) {
    throw new FleetError(
      "invalid",
      `${name}:${
        lineAt(bytes, bytes.indexOf(0))
      }: this is not UTF-8 text (it has zero bytes): save the file as UTF-8`,
    );
  }
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch {
    throw new FleetError(
      "invalid",
      `${name}:${brokenLine(bytes)}: this line is not UTF-8: save the file as UTF-8`,
    );
  }
}

/**
 * Returns the number of the first line that is not valid UTF-8. Lines can be decoded separately,
 * because a line feed byte never occurs inside a multi-byte character.
 */
function brokenLine(bytes: Uint8Array): number {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  for (let [line, start] = [1, 0];; line++) {
    const end = bytes.indexOf(LINE_END, start);
    try {
      decoder.decode(bytes.subarray(start, end < 0 ? bytes.length : end));
    } catch {
      return line;
    }
    if (end < 0) return line;
    start = end + 1;
  }
}

function lineAt(bytes: Uint8Array, end: number): number {
  return bytes.subarray(0, end).filter((byte) => byte === LINE_END).length + 1;
}
