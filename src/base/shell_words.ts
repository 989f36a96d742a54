import { FleetError } from "./errors.ts";

/**
 * Splits a command line into words as a POSIX shell does, without any expansion.
 * @throws FleetError invalid for an unclosed quote or a backslash at the end
 */
export function shellWords(line: string): string[] {
  const words: string[] = [];
  let word: string | undefined;
  let quote = "";
  for (let i = 0; i < line.length; i++) {
    const c = line[i]!;
    if (quote === "'") {
      if (c === "'") quote = "";
      else word += c;
    } else if (c === "\\") {
      const next = line[++i];
      if (next === undefined) throw new FleetError("invalid", `"${line}" ends with a backslash`);
      // Inside double quotes, a backslash escapes only these characters.
      word = (word ?? "") + (quote && !'"\\$`'.includes(next) ? c + next : next);
    } else if (quote) {
      if (c === '"') quote = "";
      else word += c;
    } else if (c === "'" || c === '"') {
      quote = c;
      word ??= "";
    } else if (/\s/.test(c)) {
      if (word !== undefined) words.push(word);
      word = undefined;
    } else word = (word ?? "") + c;
  }
  if (quote) throw new FleetError("invalid", `"${line}" has an unclosed quote`);
  if (word !== undefined) words.push(word);
  return words;
}

/** Matches words that contain no shell metacharacters. */
const PLAIN = /^[A-Za-z0-9_@%+=:,./-]+$/;

/** Quotes any text as one shell word. */
export const quoted = (text: string): string => `'${text.replaceAll("'", "'\\''")}'`;

/**
 * Returns `text` as one shell word, quoted only if necessary. Use it for commands that people read
 * and copy.
 */
export const shellWord = (text: string): string => PLAIN.test(text) ? text : quoted(text);

/** `export` lines that a shell can evaluate safely, whatever the values are. */
export function exportLines(variables: Readonly<Record<string, string>>): string {
  return Object.entries(variables).map(([name, value]) => `export ${name}=${shellWord(value)}\n`)
    .join("");
}
