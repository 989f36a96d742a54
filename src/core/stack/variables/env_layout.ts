/**
 * Gives the variables of a `.env` file other values, and keeps its comments and its order. fleet
 * uses it to write a person's own file again, so a line whose value is right stays as it is.
 */
import { withLineFeeds } from "../../../base/lines.ts";
import { closingQuote, parseDotEnv, quoted } from "./env_file.ts";
import type { Lookup } from "./interpolate.ts";
import type { Rules } from "../rules.ts";

/** A line up to its value, with the variable's name. A comment and an empty line do not match. */
const START = /[^\S\n]*(?:export[^\S\n]+)?([^\s=:#'"]+)[^\S\n]*(?:[=:][^\S\n]*)?/y;

/**
 * Sets the variables of the file `given` to `values`. A variable that is not in `values` loses its
 * value, and its line gets the prefix `mark`, such as `# `. No variable is added.
 * @returns the new text, and the names of the variables that have got a value
 */
export function withValues(
  given: string,
  values: ReadonlyMap<string, string>,
  { rules, mark = "" }: { readonly rules: Rules; readonly mark?: string },
): { text: string; names: ReadonlySet<string> } {
  const names = new Set<string>();
  const earlier: Lookup = (name) => names.has(name) ? values.get(name) : undefined;
  let text = "";
  for (const statement of statementsOf(given)) {
    const { name, comment } = statement;
    if (name === undefined) {
      text += statement.text;
      continue;
    }
    const value = values.get(name);
    if (value === undefined) {
      text += mark + assignment(name, "", comment);
      continue;
    }
    const isUnchanged = valueIn(statement.text, name, earlier, rules) === value;
    text += isUnchanged ? statement.text : assignment(name, value, comment);
    names.add(name);
  }
  return { text, names };
}

/** One line of the file, or several if a quoted value spans them. */
interface Statement {
  /** The text as written, with its last line feed. */
  readonly text: string;
  /** The variable that it sets. Undefined for a comment or an empty line. */
  readonly name: string | undefined;
  /** The comment after the value, with the space before it, or "". */
  readonly comment: string;
}

/** Splits a file into statements. It ends early at a quote that is never closed. */
function* statementsOf(given: string): Generator<Statement> {
  // Every line ends in a line feed, also the last one.
  const source = withLineFeeds(given).replace(/(?<=[^\n])$/, "\n");
  for (let start = 0; start < source.length;) {
    START.lastIndex = start;
    const head = START.exec(source);
    const valueStart = start + (head?.[0].length ?? 0);
    const first = source[valueStart];
    const isQuoted = first === '"' || first === "'";
    const afterQuotes = isQuoted ? closingQuote(source, valueStart + 1, first) : valueStart;
    if (afterQuotes < 0) return;
    const end = source.indexOf("\n", afterQuotes) + 1;
    const comment = / #.*/.exec(source.slice(afterQuotes, end))?.[0] ?? "";
    yield { text: source.slice(start, end), name: head?.[1], comment };
    start = end;
  }
}

function assignment(name: string, value: string, comment: string): string {
  // Without quotes, the comment after an empty value could be read as the value.
  const written = value === "" && comment !== "" ? '""' : quoted(value);
  return `${name}=${written}${comment}\n`;
}

/** The value that a statement gives its variable. Undefined if the statement is invalid. */
function valueIn(
  statement: string,
  name: string,
  lookup: Lookup,
  rules: Rules,
): string | undefined {
  try {
    return parseDotEnv("", statement, lookup, () => {}, { rules }).get(name);
  } catch {
    return undefined;
  }
}
