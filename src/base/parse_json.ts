import { FleetError } from "./errors.ts";

/** The nesting limit. Handwritten JSON never gets this deep. */
export const MAX_JSON_DEPTH = 64;

const QUOTE = 34;
const BACKSLASH = 92;

/**
 * Parses untrusted JSON. Millions of nested brackets would keep the parser busy for seconds, so the
 * depth is checked first; the check stops at the first bracket beyond the limit.
 * @throws FleetError invalid for JSON that is nested too deeply, SyntaxError for malformed JSON
 */
export function parseJson(text: string): unknown {
  if (isTooDeep(text)) {
    throw new FleetError("invalid", `JSON is nested deeper than ${MAX_JSON_DEPTH}`);
  }
  return JSON.parse(text);
}

/** The value of a JSON text; undefined if the text is malformed. Does not limit the depth. */
export function maybeJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function isTooDeep(text: string): boolean {
  let depth = 0;
  for (let at = 0; at < text.length; at++) {
    const char = text.charCodeAt(at);
    if (char === QUOTE) {
      at = stringEnd(text, at + 1);
      continue;
    }
    // `| 32` turns [ into { and ] into }, so both pairs are counted with one comparison each.
    const folded = char | 32;
    if (folded === 123 && ++depth > MAX_JSON_DEPTH) return true;
    if (folded === 125) depth--;
  }
  return false;
}

/** Index of the closing quote of the string that begins at `start`. */
function stringEnd(text: string, start: number): number {
  for (let from = start;;) {
    const end = text.indexOf('"', from);
    if (end < 0) return text.length;
    let slashes = 0;
    while (text.charCodeAt(end - 1 - slashes) === BACKSLASH && end - 1 - slashes >= start) {
      slashes++;
    }
    if (slashes % 2 === 0) return end;
    from = end + 1;
  }
}
