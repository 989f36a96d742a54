/**
 * Replaces variables such as `${TAG:-latest}` in the values of a compose file, with the syntax of
 * Docker Compose. It can also list the variables that a text uses.
 */
import { FleetError } from "../../../base/errors.ts";
import { isStandbyEntry } from "../standby_key.ts";
import type { Expansion } from "../yaml/expansion.ts";
import type { Path, Source, Value, Values } from "../yaml/yaml_source.ts";
import { mapValues } from "../../../base/records.ts";

/** Returns a variable's value, or undefined when it is unset. */
export type Lookup = (name: string) => string | undefined;

/**
 * Top-level sections whose values are interpolated. `version` and mapping keys are never
 * interpolated, and of the `x-…` sections only `x-standby` is.
 */
const SECTIONS = new Set([
  "name",
  "include",
  "services",
  "networks",
  "volumes",
  "secrets",
  "configs",
]);
/** Maximum nesting depth of defaults, as in `${A:-${B:-…}}`. */
const MAX_NESTING = 32;
const NAME = /^[_a-zA-Z][_a-zA-Z0-9]*/;
const OPERATOR = /^:?[-?+]/;

/**
 * Replaces the variables in a file: `$A`, `${A}`, `${A:-default}`, `${A-default}`, `${A:?message}`,
 * `${A?message}`, `${A:+other}`, `${A+other}`; `$$` is a dollar sign. The forms with a colon treat
 * an empty variable as unset. A dollar sign without a variable stays as it is, as in Compose.
 * @throws FleetError invalid, with file and line
 */
export function interpolateFile(
  source: Source,
  lookup: Lookup,
  onUnset: (name: string) => void = () => {},
  onText?: (source: Source, path: Path, template: string) => void,
): Values {
  const known = counted(lookup, source.expansion);
  const walk = (value: Value, path: Path): Value => {
    if (typeof value === "string") {
      const text = value.includes("$")
        ? located(source, path, () => substitute(value, known, onUnset))
        : value;
      onText?.(source, path, value);
      return text;
    }
    if (Array.isArray(value)) return value.map((item, i) => walk(item, [...path, i]));
    if (value === null || typeof value !== "object") return value;
    return mapValues(value, (item, name) => walk(item, [...path, name]));
  };
  return mapValues(
    source.root,
    (value, name) =>
      SECTIONS.has(name) || isStandbyEntry(name, value) ? walk(value, [name]) : value,
  );
}

/**
 * Wraps a lookup so that the length of each value counts towards the limit on a stack's size. The
 * new lookup throws FleetError invalid beyond that limit.
 */
export function counted(lookup: Lookup, expansion: Expansion): Lookup {
  return (name) => {
    const value = lookup(name);
    expansion.add("characters", value?.length ?? 0);
    return value;
  };
}

/** Runs `run`, and adds the file, line and column of the value at `path` to its error. */
function located(source: Source, path: Path, run: () => string): string {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof FleetError)) throw error;
    throw new FleetError("invalid", `${source.at(path)}: ${path.join(".")}: ${error.message}`);
  }
}

/**
 * Replaces the variables in one string. `onUnset` is called for variables that are unset and have
 * no default.
 * @throws FleetError invalid
 */
export function substitute(
  text: string,
  lookup: Lookup,
  onUnset: (name: string) => void = () => {},
): string {
  return new Template(text, lookup, onUnset, false).substituted();
}

/** Like {@link substitute}, but an error quotes nothing, because the text can be a password. */
export function substituteSensitive(
  text: string,
  lookup: Lookup,
  onUnset: (name: string) => void = () => {},
): string {
  return new Template(text, lookup, onUnset, true).substituted();
}

/** A variable in a text, with the names that `docker compose config --variables` prints. */
export interface VariableUse {
  readonly Name: string;
  readonly DefaultValue: string;
  /** The `other` in `${NAME:+other}`, or "". */
  readonly PresenceValue: string;
  readonly Required: boolean;
}

/** The variables of a text, also those in defaults. @throws FleetError invalid */
export function variablesIn(text: string): VariableUse[] {
  return new Template(text, () => undefined, () => {}, true).uses();
}

/** A parser that reads one text once, from left to right. */
class Template {
  readonly #text: string;
  readonly #lookup: Lookup;
  readonly #onUnset: (name: string) => void;
  readonly #quotesNothing: boolean;
  #position = 0;
  #uses: VariableUse[] | undefined;

  constructor(
    text: string,
    lookup: Lookup,
    onUnset: (name: string) => void,
    quotesNothing: boolean,
  ) {
    this.#text = text;
    this.#lookup = lookup;
    this.#onUnset = onUnset;
    this.#quotesNothing = quotesNothing;
  }

  substituted(): string {
    return this.#upTo(undefined, 0, true);
  }

  uses(): VariableUse[] {
    this.#uses = [];
    this.#upTo(undefined, 0, false);
    return this.#uses;
  }

  #recordUse(Name: string, operator: string, word: string): void {
    this.#uses?.push({
      Name,
      DefaultValue: operator.endsWith("-") ? word : "",
      PresenceValue: operator.endsWith("+") ? word : "",
      Required: operator.endsWith("?"),
    });
  }

  /**
   * Reads text up to `end`, without consuming `end`. `live` is false in a part that is not used,
   * such as the default of a variable that is set. Unset variables in such a part do not matter.
   */
  #upTo(end: string | undefined, nesting: number, live: boolean): string {
    if (nesting > MAX_NESTING) throw this.#syntaxError();
    let out = "";
    for (;;) {
      const c = this.#text[this.#position];
      if (c === end) return out;
      if (c === undefined) throw this.#syntaxError();
      if (c === "$") {
        this.#position++;
        out += this.#variable(nesting, live);
      } else out += this.#plainText(end);
    }
  }

  /** Reads up to a dollar sign or `end`, in one piece: single characters take 40 bytes each. */
  #plainText(end: string | undefined): string {
    const start = this.#position;
    for (; this.#position < this.#text.length; this.#position++) {
      const c = this.#text[this.#position];
      if (c === "$" || c === end) break;
    }
    return this.#text.slice(start, this.#position);
  }

  /** Reads the rest of a variable after its dollar sign. */
  #variable(nesting: number, live: boolean): string {
    if (this.#text[this.#position] === "$") {
      this.#position++;
      return "$";
    }
    if (this.#text[this.#position] === "{") {
      this.#position++;
      return this.#braced(nesting, live);
    }
    const name = this.#take(NAME);
    if (name === "") return "$";
    const value = this.#lookup(name);
    this.#recordUse(name, "", "");
    return this.#plain(name, value, live);
  }

  /**
   * Reads the rest of `${NAME}`, or of a form with an operator and a word such as `${NAME:-word}`.
   */
  #braced(nesting: number, live: boolean): string {
    const name = this.#take(NAME);
    if (name === "") throw this.#syntaxError();
    const value = this.#lookup(name);
    const operator = this.#take(OPERATOR);
    const isSet = value !== undefined && (value !== "" || !operator.startsWith(":"));
    const usesWord = operator.endsWith("+") ? isSet : !isSet;

    const wordStart = this.#position;
    const word = operator === "" ? "" : this.#upTo("}", nesting + 1, live && usesWord);
    if (this.#text[this.#position] !== "}") throw this.#syntaxError();
    const writtenWord = this.#text.slice(wordStart, this.#position);
    this.#recordUse(name, operator, writtenWord);
    this.#position++;

    if (operator === "") return this.#plain(name, value, live);
    if (operator.endsWith("+")) return isSet ? word : "";
    if (operator.endsWith("-")) return isSet ? value : word;
    if (isSet || !live) return value ?? "";
    // The operator is `?`. The author's message is shown without the values of its variables. In a
    // file of variables it is not shown at all, because it can be the rest of a password.
    const why = word === "" || this.#quotesNothing ? "" : `: ${writtenWord}`;
    throw new FleetError("invalid", `required variable ${name} is missing a value${why}`);
  }

  /** Consumes and returns what `pattern` matches at the current position, or "". */
  #take(pattern: RegExp): string {
    const found = pattern.exec(this.#text.slice(this.#position))?.[0] ?? "";
    this.#position += found.length;
    return found;
  }

  #plain(name: string, value: string | undefined, live: boolean): string {
    if (value === undefined && live) this.#onUnset(name);
    return value ?? "";
  }

  #syntaxError(): FleetError {
    return new FleetError(
      "invalid",
      "this is not a valid template: write a variable as ${NAME} and a dollar sign as $$",
    );
  }
}
