import { printableSentence } from "../../src/base/printable.ts";

/**
 * The minimum cell width and the gap between columns, as in Docker's tables. The last column is not
 * padded.
 */
const MIN_WIDTH = 10;
const PADDING = 3;

/** Aligns columns like Go's tabwriter in Docker's client; every line ends with a line break. */
export function renderTable(given: readonly (readonly string[])[]): string {
  // Cells may hold text from other nodes: remove line breaks and cursor movements.
  const rows = given.map((row) => row.map(printableSentence));
  const widths: number[] = [];
  for (const row of rows) {
    for (const [column, cell] of row.slice(0, -1).entries()) {
      widths[column] = Math.max(widths[column] ?? MIN_WIDTH, widthOf(cell) + PADDING);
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

/** Like Go, counts code points rather than UTF-16 code units. */
function widthOf(text: string): number {
  return [...text].length;
}
