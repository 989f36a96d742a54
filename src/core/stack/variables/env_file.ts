/** Parses files of variables, in their two formats. */
import { FleetError } from "../../../base/errors.ts";
import { withLineFeeds } from "../../../base/lines.ts";
import { ownValue } from "../../../base/own_value.ts";
import { Expansion } from "../yaml/expansion.ts";
import { counted, type Lookup, substituteSensitive } from "./interpolate.ts";
import type { Rules } from "../rules.ts";

// Errors never quote a line: a mistyped one often contains a password.
const BAD_NAME = "the start of this line is not a variable name: write NAME=value";
const BAD_LINE = "this line is not written as NAME=value";

/**
 * Parses a service's `env_file` as `docker stack deploy` does: `NAME=value` is taken literally,
 * including quotes, and a bare `NAME` takes its value from `lookup`. `name` is the file's name.
 * @throws FleetError invalid
 */
export function parseEnvFile(
  name: string,
  text: string,
  lookup: Lookup,
): Map<string, string | null> {
  const values = new Map<string, string | null>();
  for (const [index, raw] of withLineFeeds(text).split("\n").entries()) {
    const line = raw.trimStart();
    if (line === "" || line.startsWith("#")) continue;
    const equals = line.indexOf("=");
    const key = equals < 0 ? line : line.slice(0, equals);
    if (key === "" || /\s/.test(key)) {
      throw new FleetError("invalid", `${name}:${index + 1}: ${BAD_NAME}`);
    }
    const value = equals < 0 ? lookup(key) : line.slice(equals + 1);
    if (value !== undefined) values.set(key, value);
  }
  return values;
}

/**
 * These patterns match values that Docker Compose would read differently than fleet does: quoted
 * values, values followed by a comment, and values with leading or trailing spaces.
 */
const QUOTED = /^\s*(["']).*\1\s*(#.*)?$/;
const COMMENTED = /\s#/;
const SPACED = /^\s|\s$/;
/** Matches the start of a variable reference (`$NAME` or `${NAME}`), or `$$`. */
const VARIABLE = /\$[$_{a-zA-Z]/;

/**
 * Lists the variables of an `env_file` that Docker Compose would read differently. Compose strips
 * quotes, comments and surrounding spaces, and interpolates variables. `docker stack deploy` and
 * fleet take each value literally.
 */
export function readDifferently(text: string): string[] {
  return withLineFeeds(text).split("\n").flatMap((raw) => {
    const [, name, value] = /^\s*([^\s=#]+)=(.*)$/.exec(raw) ?? [];
    return name !== undefined &&
        [QUOTED, COMMENTED, SPACED, VARIABLE].some((pattern) => pattern.test(value!))
      ? [name]
      : [];
  });
}

/**
 * Parses a `.env` file or a file passed with `--env-file`, in the compose specification's format.
 * Quotes are removed, ` #` begins a comment, and a line may start with `export`. Values can refer
 * to variables from `lookup` and from earlier lines, unless they are single-quoted. Double-quoted
 * values can contain escapes. `onUnset` is called for each reference to an unset variable without a
 * default.
 * @throws FleetError invalid
 */
export function parseDotEnv(
  name: string,
  text: string,
  lookup: Lookup,
  onUnset: (variable: string) => void = () => {},
  { rules, earlier = {} }: DotEnvOptions = {},
): Map<string, string> {
  const values = new Map<string, string>();
  // `counted` limits how much text the variables can expand to.
  const known = counted(
    (variable) =>
      lookup(variable) ?? values.get(variable) ?? ownValue(earlier, variable) ?? undefined,
    new Expansion(),
  );
  const source = withLineFeeds(text);
  const expand = (value: string) => substituteSensitive(value, known, onUnset);

  for (let start = 0; start < source.length;) {
    try {
      const statement = readStatement(source, start, { rules, lookup, expand });
      if (statement.variable) values.set(statement.variable.name, statement.variable.value);
      start = statement.end + 1;
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
      const line = source.slice(0, start).split("\n").length;
      throw new FleetError("invalid", `${name}:${line}: ${error.message}`);
    }
  }
  return values;
}

interface DotEnvOptions {
  /**
   * With `compose`, names may contain `[]` and any letters, and `#` begins a comment only after a
   * space inside the value. Otherwise it also does so after a tab, or at the value's start.
   */
  readonly rules?: Rules | undefined;
  /** The values of earlier files, which count like earlier lines. */
  readonly earlier?: Readonly<Record<string, string | null>>;
}

/** One line of a `.env` file, or several if a quoted value spans them. */
interface Statement {
  /** The position at which its last line ends. */
  readonly end: number;
  /** Absent if it sets nothing, as a comment does. */
  readonly variable?: { readonly name: string; readonly value: string };
}

interface StatementContext {
  readonly rules: Rules | undefined;
  /** Gives a name without `=` its value. */
  readonly lookup: Lookup;
  /** Replaces the variables in a value. */
  readonly expand: (value: string) => string;
}

/** A line up to its value: an optional `export`, the name, and `=` or `:` if a value follows. */
const HEAD = /^\s*(?:export\s+)?([^\s=:#'"]+)\s*(?:[=:]\s*)?/;

const invalid = (message: string) => new FleetError("invalid", message);

function readStatement(source: string, start: number, context: StatementContext): Statement {
  const end = lineEnd(source, start);
  const line = source.slice(start, end);
  if (/^\s*(#|$)/.test(line)) return { end };

  const [head, name] = HEAD.exec(line) ?? [];
  if (head === undefined || name === undefined) throw invalid(BAD_LINE);
  const validName = context.rules === "compose" ? /^[\p{L}\w.\-[\]]+$/u : /^[\w.\-]+$/;
  if (!validName.test(name)) throw invalid(BAD_NAME);

  const rest = line.slice(head.length);
  const isBareName = !/[=:]/.test(head);
  if (isBareName) {
    if (rest.trim() !== "") throw invalid(BAD_LINE);
    const value = context.lookup(name);
    return value === undefined ? { end } : { end, variable: { name, value } };
  }
  if (rest.startsWith('"') || rest.startsWith("'")) {
    return readQuoted(source, start + head.length, name, context);
  }
  const comment = context.rules === "compose" ? / #.*$/ : /(^|\s)#.*$/;
  const value = context.expand(rest.replace(comment, "").trimEnd());
  return { end, variable: { name, value } };
}

/** Reads the value of the variable `name`, whose opening quote is at the position `open`. */
function readQuoted(
  source: string,
  open: number,
  name: string,
  context: StatementContext,
): Statement {
  const quote = source[open]!;
  const close = closingQuote(source, open + 1, quote);
  if (close < 0) throw invalid(`the value of ${name} has an open quote`);
  const end = lineEnd(source, close);
  if (!/^\s*(#.*)?$/.test(source.slice(close + 1, end))) {
    throw invalid(`unexpected text after the value of ${name}`);
  }
  const body = source.slice(open + 1, close);
  const value = quote === "'"
    ? body.replaceAll("\\'", "'")
    : context.expand(unescape(body, context.rules));
  return { end, variable: { name, value } };
}

function lineEnd(source: string, from: number): number {
  const lineFeed = source.indexOf("\n", from);
  return lineFeed < 0 ? source.length : lineFeed;
}

/** Matches the rest of a line after a quoted value: optional spaces and an optional comment. */
const LINE_END = /\s*?(#.*)?(\n|$)/y;

/**
 * Returns the position of the quote that closes a value, or -1 if there is no such quote. A quote
 * after a backslash is normally escaped and does not close the value. However, a single quote
 * always closes the value if only a comment or the end of the line follows, as in `'C:\'`.
 */
export function closingQuote(text: string, from: number, quote: string): number {
  const endsLine = (at: number) => {
    LINE_END.lastIndex = at;
    return LINE_END.test(text);
  };
  for (let i = from; i < text.length; i++) {
    const backslashWouldEscape = quote === '"' || (text[i + 1] === quote && !endsLine(i + 2));
    if (text[i] === "\\" && backslashWouldEscape) i++;
    else if (text[i] === quote) return i;
  }
  return -1;
}

const ESCAPES: Readonly<Record<string, string>> = {
  n: "\n",
  r: "\r",
  t: "\t",
  '"': '"',
  "\\": "\\",
};
const ALL_ESCAPES: typeof ESCAPES = { ...ESCAPES, a: "\x07", b: "\b", f: "\f", v: "\v" };

/**
 * Replaces the escapes of a double-quoted value. `\$` becomes `$$`, which
 * {@link substituteSensitive} later turns into a single dollar sign.
 */
function unescape(text: string, rules: Rules | undefined): string {
  const escapes = rules === "compose" ? ALL_ESCAPES : ESCAPES;
  return text.replace(/\\(.)/gs, (whole, c: string) => c === "$" ? "$$" : escapes[c] ?? whole);
}

/** Quotes and escapes a value if necessary, so that {@link parseDotEnv} reads it back unchanged. */
export const quoted = (value: string): string =>
  /^[\w.,:/@+=-]*$/.test(value)
    ? value
    : `"${value.replace(/["\\$]/g, "\\$&").replaceAll("\n", "\\n").replaceAll("\r", "\\r")}"`;
