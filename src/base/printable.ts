/**
 * Characters that control a terminal or reorder text: control characters (C0, DEL, C1), line and
 * paragraph separators, and bidirectional controls. The rest of Unicode is printed as it is.
 */
const CONTROLS = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;
const CONTROLS_BUT_LAYOUT = /(?![\n\t])[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;
// deno-lint-ignore no-control-regex
const COLOURS = /\x1b\[[\d;]*m|\r(?=\n)/g;

/** Makes a name or value safe to print on one line: each control character becomes `?`. */
export function printableLine(text: string): string {
  return text.replace(CONTROLS, "?");
}

/** Turns a message, or a program's output, into a single line without tabs and colours. */
export function printableSentence(text: string): string {
  const plain = text.replace(COLOURS, "");
  return printableLine(plain.replace(/\s+/g, (gap) => /[\r\n\t]/.test(gap) ? " " : gap));
}

/** A text of at most `most` characters, which shows it if its end is missing. */
export const shortened = (text: string, most: number): string =>
  text.length > most ? `${text.slice(0, most - 1).toWellFormed()}…` : text;

/**
 * Keeps line feeds and tabs, removes colours, and turns CRLF into LF. Each other control character
 * becomes `?`.
 */
export function printable(text: string): string {
  return text.replace(COLOURS, "").replace(CONTROLS_BUT_LAYOUT, "?");
}

/**
 * `value` as JSON with control characters escaped, so it parses to the same value and is safe to
 * print.
 */
export function jsonText(value: unknown, indent?: number): string {
  return escaped(JSON.stringify(value, null, indent));
}

/** Escapes control characters inside quoted JSON or YAML strings. */
export function escaped(text: string): string {
  return text.replace(
    CONTROLS_BUT_LAYOUT,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** PEM blocks, such as certificates. Their only control characters are line ends. */
const PEM = /^(?:-----BEGIN [A-Z ]+-----\n[A-Za-z0-9+/=\n]+-----END [A-Z ]+-----\n?)+$/;

/** Applies `clean` to every string and field name in `value`. PEM blocks are left unchanged. */
export function withTexts<T>(value: T, clean: (text: string) => string): T {
  return cleaned(value, clean) as T;
}

function cleaned(value: unknown, clean: (text: string) => string): unknown {
  if (typeof value === "string") return PEM.test(value) ? value : clean(value);
  if (Array.isArray(value)) return value.map((item) => cleaned(item, clean));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [clean(name), cleaned(item, clean)]),
  );
}
