/**
 * A `Cursor` points at one value of a parsed compose file. It gives the value as the type that a
 * reader expects, and reports a mistake with its file, line and column.
 */
import { parseDuration } from "../../../base/duration.ts";
import { FleetError, messageOf } from "../../../base/errors.ts";
import { parseBytes, parseCpus } from "../../../base/quantities.ts";
import type { Expansion } from "./expansion.ts";
import { numberText } from "./yaml_scalar.ts";
import type { Path, Source, Value, Values } from "./yaml_source.ts";
import { ownValue } from "../../../base/own_value.ts";

/** Findings that do not stop a deployment. */
export interface Remarks {
  /** Keys that have no effect on a cluster, each with the source locations where it occurs. */
  readonly unsupported: Map<string, string[]>;
  /** Messages for the user, each prefixed with its source location. */
  readonly notes: string[];
  /**
   * How the files write the source of each bind mount, by its absolute path: whether as a relative
   * path, and whether in the short syntax `SOURCE:TARGET`.
   */
  binds?: Map<string, { readonly isRelative: boolean; readonly isShort: boolean }>;
}

export function noRemarks(): Remarks {
  return { unsupported: new Map(), notes: [] };
}

/**
 * A YAML value and its location in the file. Each accessor throws FleetError invalid if the value
 * is not acceptable; the message begins with `file:line:column: path:` and says what is allowed
 * there.
 */
export class Cursor {
  constructor(
    readonly source: Source,
    readonly path: Path,
    readonly value: Value,
    readonly remarks: Remarks,
  ) {}

  /** `file:line:column` */
  get place(): string {
    return this.source.at(this.path);
  }

  /** The path as messages show it, such as `services.web.ports[0]`. */
  get name(): string {
    const parts = this.path.map((part, i) => {
      if (typeof part === "number") return `[${part}]`;
      return i === 0 ? part : `.${part}`;
    });
    return parts.join("");
  }

  get isNull(): boolean {
    return this.value === null;
  }

  get isList(): boolean {
    return Array.isArray(this.value);
  }

  get isMap(): boolean {
    return typeof this.value === "object" && this.value !== null && !Array.isArray(this.value);
  }

  fail(message: string): never {
    throw new FleetError("invalid", `${this.place}: ${this.name}: ${message}`);
  }

  /** Adds `count` to the stack's total of this kind, and fails if that exceeds its limit. */
  expandsTo(kind: Parameters<Expansion["add"]>[0], count: number): void {
    this.source.expansion.add(kind, count, (message) => this.fail(message));
  }

  /** Reports the message to the user, and continues. */
  note(message: string): void {
    this.remarks.notes.push(`${this.place}: ${this.name}: ${message}`);
  }

  /** Records that this key has no effect on a cluster. */
  unsupported(): void {
    const key = String(this.path.at(-1));
    const places = this.remarks.unsupported.get(key) ?? [];
    places.push(this.place);
    this.remarks.unsupported.set(key, places);
  }

  child(key: string | number): Cursor {
    const values = this.value as Values | Value[];
    const value = Array.isArray(values) ? values[key as number] : ownValue(values, String(key));
    return new Cursor(this.source, [...this.path, key], value ?? null, this.remarks);
  }

  /** The children of a mapping in the file's order; an absent mapping has none. */
  entries(): [string, Cursor][] {
    if (this.isNull) return [];
    if (!this.isMap) this.fail(`must be a mapping${this.#instead()}`);
    return Object.keys(this.value as Values).map((key) => [key, this.child(key)]);
  }

  items(): Cursor[] {
    if (this.isNull) return [];
    if (!Array.isArray(this.value)) this.fail(`must be a list${this.#instead()}`);
    return (this.value as Value[]).map((_, i) => this.child(i));
  }

  text(): string {
    const { value } = this;
    if (typeof value === "string") return value;
    if (typeof value === "number" || typeof value === "bigint") return numberText(value);
    return this.fail(`must be a text${this.#instead()}`);
  }

  /** Reads a string, number or boolean as a string. Used for labels, options and variables. */
  scalar(): string {
    return typeof this.value === "boolean" ? String(this.value) : this.text();
  }

  boolean(): boolean {
    if (typeof this.value === "boolean") return this.value;
    const text = typeof this.value === "string" ? this.value.toLowerCase() : "";
    if (["true", "yes", "y", "on"].includes(text)) return true;
    if (["false", "no", "n", "off"].includes(text)) return false;
    return this.fail(`must be true or false${this.#instead()}`);
  }

  number(): number {
    const { value } = this;
    const number = typeof value === "string" && value.trim() !== "" ? Number(value) : value;
    if (typeof number === "bigint") return Number(number);
    if (typeof number !== "number" || !Number.isFinite(number)) {
      this.fail(`must be a number${this.#instead()}`);
    }
    return number as number;
  }

  integer(min = Number.MIN_SAFE_INTEGER): number {
    const number = this.number();
    if (!Number.isInteger(number) || number < min) {
      const least = min === Number.MIN_SAFE_INTEGER ? "" : ` of at least ${min}`;
      this.fail(`must be a whole number${least}${this.#instead()}`);
    }
    return number;
  }

  word<T extends string>(...words: T[]): T {
    const text = this.text();
    if (!words.includes(text as T)) this.fail(`"${text}" is not one of ${words.join(", ")}`);
    return text as T;
  }

  /** Permission bits. The YAML parser has already read `0440` as octal. */
  mode(): number {
    if (typeof this.value === "string") {
      if (!/^0?o?[0-7]{1,5}$/.test(this.value)) this.fail("must be a file mode such as 0440");
      return Number.parseInt(this.value.replace(/^0?o?/, ""), 8) || 0;
    }
    return this.integer(0);
  }

  /** A duration in nanoseconds. */
  duration(): number {
    return this.#parsed(parseDuration);
  }

  bytes(): number {
    return this.#parsed(parseBytes);
  }

  nanoCpus(): number {
    return this.#parsed(parseCpus);
  }

  strings(): string[] {
    return this.items().map((item) => item.scalar());
  }

  stringOrList(): string[] {
    if (this.isNull) return [];
    return this.isList ? this.strings() : [this.scalar()];
  }

  #parsed<T>(parse: (text: string) => T): T {
    const text = this.text();
    try {
      return parse(text);
    } catch (error) {
      return this.fail(messageOf(error));
    }
  }

  /**
   * The end of an error's sentence, which says what the file has in place of the expected value.
   */
  #instead(): string {
    if (this.isNull || this.value === "") return ", but it is empty";
    if (this.isList) return ", not a list";
    if (this.isMap) return ", not a mapping";
    return `, not ${String(this.value)}`;
  }
}
