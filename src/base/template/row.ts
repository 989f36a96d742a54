/**
 * An object with known fields, such as a row of a table. A template that uses an unknown field
 * fails, and the error lists the known fields. In a plain object, a missing field is just unset. A
 * field whose value is a function is a method with arguments, such as `.Label "key"`.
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
 * A string map with arbitrary keys, such as labels. For an unknown key, `.key` is an error, while
 * `index` gives the empty string, as in Go.
 */
export class TemplateMap {
  constructor(readonly values: Readonly<Record<string, string>>) {}

  toJSON(): Readonly<Record<string, string>> {
    return this.values;
  }
}
