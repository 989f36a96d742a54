/** The values that a template reads, and how it prints them. */

/**
 * An object with a fixed set of fields, such as a table row. A template that uses any other field
 * fails with an error that lists the valid fields. (On a plain object, by contrast, a missing field
 * is simply unset.) If a field's value is a function, templates call it as a method with arguments,
 * such as `.Label "key"`.
 */
export class TemplateRow {
  constructor(readonly fields: Readonly<Record<string, unknown>>) {}

  /** `{{json .}}` shows the values, not the methods. */
  toJSON(): Record<string, unknown> {
    return Object.fromEntries(
      Object.entries(this.fields).filter(([, value]) => typeof value !== "function")
        .sort(([a], [b]) => a < b ? -1 : 1),
    );
  }
}

/**
 * A string map with arbitrary keys, such as labels. Looking up an unknown key with `.key` is an
 * error. Looking it up with the `index` function returns the empty string, as in Go.
 */
export class TemplateMap {
  constructor(readonly values: Readonly<Record<string, string>>) {}

  toJSON(): Readonly<Record<string, string>> {
    return this.values;
  }
}

/**
 * A JSON value as Go prints it with `%v`: `[a b]`, `map[k:v]`, `<nil>` for null. Undefined is
 * printed as `<no value>`.
 */
export function goText(value: unknown): string {
  if (value === undefined) return "<no value>";
  if (value === null) return "<nil>";
  if (Array.isArray(value)) return `[${value.map(goText).join(" ")}]`;
  if (typeof value === "object") {
    const entries = Object.entries(
      value instanceof TemplateRow || value instanceof TemplateMap ? value.toJSON() : value,
    );
    entries.sort(([a], [b]) => a < b ? -1 : 1);
    return `map[${entries.map(([key, item]) => `${key}:${goText(item)}`).join(" ")}]`;
  }
  return String(value);
}
