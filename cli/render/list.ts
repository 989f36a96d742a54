import { FleetError } from "@/src/base/errors.ts";
import type { Output, Table } from "./table.ts";
import { compileTemplate } from "@/src/base/template/template.ts";
import { toYaml } from "./yaml.ts";
import { TemplateRow } from "@/src/base/template/values.ts";

/** Describes how one kind of object is listed: its fields and its default table. */
export interface ListShape {
  /** Column headers by field. */
  readonly headers: Readonly<Record<string, string>>;
  /** The fields that the table shows, in order. If absent, it shows each field of `headers`. */
  readonly columns?: readonly string[];
  /** The field that `--quiet` prints. By default `ID`, or else the first column. */
  readonly id?: string;
  /** The fields that a narrow terminal may leave out, the least important first. */
  readonly minor?: readonly string[];
}

export interface ListOptions {
  readonly format?: string;
  readonly quiet?: boolean;
  readonly noTrunc?: boolean;
}

/**
 * Renders `rows` as the default table. `--quiet` prints only the ids instead, and `--format`
 * selects `table …`, `json`, `yaml` or a template.
 * @throws FleetError invalid for a bad format
 */
export function renderList(
  shape: ListShape,
  rows: readonly Readonly<Record<string, unknown>>[],
  options: ListOptions,
): Output {
  const format = (options.format ?? "").trim() || "table";
  if (options.quiet && (format === "table" || format === "raw")) {
    const id = shape.id ?? ("ID" in shape.headers ? "ID" : columnsOf(shape)[0]!);
    return rows.map((row) => `${row[id]}\n`).join("");
  }
  if (format === "json") return template("{{json .}}", rows);
  if (format === "yaml") return rows.length === 0 ? "[]\n" : toYaml(rows);
  if (format === "table") return defaultTable(shape, rows, options);
  if (/^table\s/.test(format)) return customTable(shape, format.slice(6).trim(), rows);
  if (!format.includes("{{")) {
    throw new FleetError(
      "invalid",
      `bad --format "${format}": use table, json, yaml, or a template such as '{{.${
        columnsOf(shape)[0]
      }}}'`,
    );
  }
  return template(unescape(format), rows);
}

const columnsOf = ({ columns, headers }: ListShape) => columns ?? Object.keys(headers);

function template(source: string, rows: readonly Readonly<Record<string, unknown>>[]): string {
  const run = compileTemplate(source);
  return rows.map((row) => `${run(new TemplateRow(row))}\n`).join("");
}

function defaultTable(
  shape: ListShape,
  rows: readonly Readonly<Record<string, unknown>>[],
  { noTrunc }: ListOptions,
): Table {
  const columns = columnsOf(shape);
  const header = columns.map((column) => shape.headers[column] ?? "");
  const cells = rows.map((row) => columns.map((column) => String(row[column] ?? "")));
  const minor = noTrunc ? [] : (shape.minor ?? []).flatMap((field) => shape.headers[field] ?? []);
  return { rows: [header, ...cells], minor };
}

/** Renders `table TEMPLATE`: the template runs once with the column titles, and once per row. */
function customTable(
  shape: ListShape,
  source: string,
  rows: readonly Readonly<Record<string, unknown>>[],
): Table {
  const run = compileTemplate(unescape(source));
  // Templates can call `.Label "key"`. In the header line, that call prints the key as the title.
  const headers = { ...shape.headers, Label: (key: unknown) => String(key) };
  const lines = [headers, ...rows].map((row) => run(new TemplateRow(row)));
  return { rows: lines.map((line) => line.split("\t")) };
}

/** Expands `\t` and `\n`, which a shell leaves unchanged in single quotes. */
function unescape(source: string): string {
  return source.replaceAll("\\t", "\t").replaceAll("\\n", "\n");
}
