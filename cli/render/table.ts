import { printableSentence } from "@/src/base/printable.ts";
import { widthOf } from "./lines.ts";

export interface Table {
  /** The first row has the titles. */
  readonly rows: readonly (readonly string[])[];
  /** The titles of the columns that a narrow terminal may leave out, the least important first. */
  readonly minor?: readonly string[];
}

/** A finished text, or a table whose layout depends on where it is printed. */
export type Output = string | Table;

/**
 * The minimum cell width and the gap between columns, as in Docker's tables. The last column is not
 * padded.
 */
export const MIN_CELL_WIDTH = 10;
export const PADDING = 3;

/**
 * The output for a pipe. Aligns columns like Go's tabwriter in Docker's client; every line ends with
 * a line break.
 */
export function plainText(output: Output): string {
  if (typeof output === "string") return output;
  // Cells may hold text from other nodes: remove line breaks and cursor movements.
  const rows = output.rows.map((row) => row.map(printableSentence));
  const widths: number[] = [];
  for (const row of rows) {
    for (const [column, cell] of row.slice(0, -1).entries()) {
      widths[column] = Math.max(widths[column] ?? MIN_CELL_WIDTH, widthOf(cell) + PADDING);
    }
  }
  return rows.map((row) =>
    row.map((cell, column) =>
      column === row.length - 1
        ? cell
        : cell + " ".repeat(Math.max(0, (widths[column] ?? 0) - widthOf(cell)))
    ).join("") + "\n"
  ).join("");
}
