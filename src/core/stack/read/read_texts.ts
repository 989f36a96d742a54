/**
 * Readers for values that several keys of a compose file share, and that can be written in more
 * than one way: pairs of names and values, host entries, and commands.
 */
import { FleetError, messageOf } from "../../../base/errors.ts";
import { shellWords } from "../../../base/shell_words.ts";
import type { Cursor } from "../yaml/cursor.ts";
import type { Rules } from "../rules.ts";

/** A part of a word: quoted, escaped, a command substitution, or one character. */
const PART = /'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)|(`[^`]*`|\$\([^)]*\))|(.)/gs;

/**
 * Splits a command as Docker Compose does. Unlike a shell, it drops every backslash within double
 * quotes, and ends at the first operator, such as `;` or `|`, which it returns as `cut`.
 * @throws FleetError invalid, without the text, which can contain a password
 */
function composeWords(line: string): { words: string[]; cut?: string } {
  const words: string[] = [];
  let word: string | undefined;
  const wordsSoFar = () => word === undefined ? words : [...words, word];
  for (const [, single, double, escaped, substitution, plain = ""] of line.matchAll(PART)) {
    // A quote or a backslash matches as a plain character only if nothing completes it.
    if (/['"\\]/.test(plain)) {
      const problem = plain === "\\" ? "ends with a backslash" : "has an unclosed quote";
      throw new FleetError("invalid", `the command ${problem}`);
    }
    // The number in `2>file` belongs to the operator.
    if (plain === ">" && /^\d/.test(word ?? "")) word = undefined;
    if (/[;&|<>]/.test(plain)) return { words: wordsSoFar(), cut: plain };
    if (/\s/.test(plain)) {
      if (word !== undefined) words.push(word);
      word = undefined;
    } else {
      const text = single ?? double?.replace(/\\(.)/gs, "$1") ?? escaped ?? substitution ?? plain;
      word = (word ?? "") + text;
    }
  }
  return { words: wordsSoFar() };
}

/**
 * Reads a mapping of strings or a list of `name=value`. A missing value becomes an empty string.
 */
export function readTexts(at: Cursor): Record<string, string> {
  return Object.fromEntries(readPairs(at).map(([name, value]) => [name, value ?? ""]));
}

/** Like {@link readTexts}, but a missing value becomes null. */
export function readPairs(at: Cursor): [string, string | null][] {
  if (!at.isList) {
    if (typeof at.value === "string") at.fail("must be a mapping or a list, not a single value");
    return at.entries().map(([name, value]) => [name, value.isNull ? null : value.scalar()]);
  }
  return at.items().map((item) => {
    const text = item.scalar();
    const equals = text.indexOf("=");
    const name = equals < 0 ? text : text.slice(0, equals);
    if (name === "") item.fail("this entry has no name before =");
    return [name, equals < 0 ? null : text.slice(equals + 1)];
  });
}

/**
 * Reads `name:address`, `name=address` or a mapping, as `name:address`. Entries of a mapping are
 * sorted by name.
 */
export function readHosts(at: Cursor): string[] {
  if (at.isMap) {
    return at.entries().sort(([a], [b]) => a < b ? -1 : 1)
      .flatMap(([name, value]) => value.stringOrList().map((address) => `${name}:${address}`));
  }
  return at.items().map((item) => {
    const text = item.text();
    const separator = text.search(/[:=]/);
    if (separator <= 0 || separator === text.length - 1) {
      item.fail(`"${text}" must be name:address`);
    }
    const address = text.slice(separator + 1).replace(/^\[(.*)\]$/, "$1");
    return `${text.slice(0, separator)}:${address}`;
  });
}

/** Reads a command. A string is split into words, without running a shell. */
export function readCommand(at: Cursor, rules: Rules): string[] {
  if (at.isList) return at.strings();
  const line = at.text();
  try {
    if (rules === "swarm") return shellWords(line);
    const { words, cut } = composeWords(line);
    if (cut) {
      at.note(`ends at "${cut}", as with Docker Compose: quote that, or run the text with sh -c`);
    }
    return words;
  } catch (error) {
    // A command can contain a password.
    return at.fail(messageOf(error).replace(`"${line}"`, "the command"));
  }
}
