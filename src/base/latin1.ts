/**
 * Bytes as text with one character for each, with the same code. The "latin1" of `TextDecoder`
 * changes 27 bytes, and Node's `Buffer` takes a short command 30 ms to load.
 */

/** A call can take only so many arguments. */
const BYTES_PER_CALL = 8 * 1024;

export function latin1Text(bytes: Uint8Array): string {
  let text = "";
  for (let from = 0; from < bytes.length; from += BYTES_PER_CALL) {
    text += Reflect.apply(String.fromCharCode, null, bytes.subarray(from, from + BYTES_PER_CALL));
  }
  return text;
}

/** @throws TypeError for a character above U+00FF */
export function latin1Bytes(text: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 0xff) throw new TypeError(`the character ${text[i]} does not fit into a byte`);
    bytes[i] = code;
  }
  return bytes;
}
