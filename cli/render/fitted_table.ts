/**
 * Lays out a table for a terminal, with coloured states. A table that is too wide gives way in
 * steps, until it fits: narrower gaps, no empty columns, shorter ages, explanations below their
 * rows, no minor columns, and then other columns below their rows. Names and states stay whole.
 */
import { printableSentence } from "@/src/base/printable.ts";
import { type Line, shortened, widthOf, wrapped } from "./lines.ts";
import { MIN_CELL_WIDTH, PADDING, type Table } from "./table.ts";
import type { Tone } from "@/src/features/stacks/status/words.model.ts";

const STATE_TITLES = /^(CURRENT STATE|STATE|(\w+ )?STATUS|HEALTH|AVAILABILITY|RESULT)$/;

/** The first match counts, so that "Up 2 hours (unhealthy)" is bad. */
const TONES: readonly (readonly [Tone, RegExp])[] = [
  ["bad", /^(failed|rejected|orphaned|down|dead|unreachable|refused|aborted|rolled back)\b/i],
  ["bad", /^exited \([1-9]|\bunhealthy\b/i],
  ["busy", /^(new|pending|assigned|accepted|preparing|starting|restarting|waiting)\b/i],
  ["busy", /^(unknown|disconnected|drain|pause|paused|needs|missed|skipped)\b/i],
  ["busy", /\((health: starting|paused)\)/i],
  ["ok", /^(running|up|ready|healthy|active|leader|reachable|converged|succeeded|done|ok)\b/i],
];

interface Column {
  readonly title: string;
  readonly cells: readonly string[];
  /** The width of the widest cell, or of the title. */
  readonly width: number;
  readonly isMinor: boolean;
  /** Whether its cells are sentences at the end of the row, which can continue on further lines. */
  readonly wraps: boolean;
}

interface Layout {
  readonly inRow: readonly Column[];
  /** The cells of these columns get lines of their own, below their row. */
  readonly below: readonly Column[];
  readonly hidden: readonly Column[];
}

const GAP = 2;
const INDENT = "  ";
const NAME_TITLES = /^(NAME|HOSTNAME|NODE|APP|STACK|SERVICE|VOLUME|DOMAIN|USER)$/;
const EXPLANATION_TITLES = /^(REASON|ERROR|NOTE|PROBLEM|WHAT HAPPENED)$/;
/** These columns may lose their middle, down to `MIN_SHORTENED`, before they are left out. */
const SHORTENED_TITLES = /^(IMAGE|COMMAND)$/;
const MIN_SHORTENED = 24;
const MIN_WRAPPED = 36;

export function fittedTable(table: Table, width: number): Line[] {
  const columns = columnsOf(table);
  const usual = columns.map((column) => Math.max(MIN_CELL_WIDTH, column.width + PADDING));
  if (sum(usual.slice(0, -1)) + (columns.at(-1)?.width ?? 0) <= width) {
    return linesOf({ inRow: columns, below: [], hidden: [] }, usual, width);
  }
  const layout = narrowed(columns, table.minor ?? [], width);
  return linesOf(layout, widthsWithGaps(layout.inRow, width), width);
}

function columnsOf({ rows, minor = [] }: Table): Column[] {
  const count = rows.reduce((most, row) => Math.max(most, row.length), 0);
  return Array.from({ length: count }, (_, index) => {
    const [title = "", ...cells] = rows.map((row) => printableSentence(row[index] ?? ""));
    const wraps = index === count - 1 && EXPLANATION_TITLES.test(title);
    return {
      title,
      cells,
      width: widest([title, ...cells]),
      isMinor: minor.includes(title),
      wraps,
    };
  });
}

function narrowed(columns: readonly Column[], minor: readonly string[], width: number): Layout {
  const fits = (inRow: readonly Column[]) => leastWidth(inRow) <= width;
  let inRow = columns;
  if (!fits(inRow) && columns[0]!.cells.length > 0) {
    inRow = inRow.filter(({ cells }) => cells.some(Boolean));
  }
  if (!fits(inRow)) inRow = inRow.map(withShortAges);
  const all = inRow;
  const hidden: Column[] = [];
  for (const column of orderOfLeaving(all, minor)) {
    if (fits(inRow)) break;
    inRow = inRow.filter((other) => other !== column);
    if (column.isMinor) hidden.push(column);
  }
  // A wide column that left late may have made room for narrow ones that left before it.
  for (const column of hidden.toReversed()) {
    const wider = all.filter((other) => other === column || inRow.includes(other));
    if (fits(wider)) inRow = wider;
  }
  const absent = all.filter((column) => !inRow.includes(column));
  return {
    inRow,
    below: absent.filter(({ isMinor }) => !isMinor),
    hidden: absent.filter(({ isMinor }) => isMinor),
  };
}

/** The order in which columns leave the row. The first column that is not minor never leaves. */
function orderOfLeaving(columns: readonly Column[], minor: readonly string[]): Column[] {
  const others = columns.filter(({ isMinor }) => !isMinor).slice(1);
  const isKey = ({ title }: Column) => NAME_TITLES.test(title) || isStateColumn(title);
  return [
    ...new Set([
      ...others.filter(({ title }) => EXPLANATION_TITLES.test(title)),
      ...minor.flatMap((title) => columns.filter((column) => column.title === title)),
      ...others.filter((column) => !isKey(column)).sort((a, b) => b.width - a.width),
      ...others.toReversed(),
    ]),
  ];
}

/** "About an hour ago" becomes "1h ago". */
function withShortAges(column: Column): Column {
  const units = { second: "s", minute: "m", hour: "h", day: "d", week: "w", month: "mo" };
  const age = /\b(\d+|About an?|Less than a) (second|minute|hour|day|week|month)s? ago\b/g;
  const cells = column.cells.map((cell) =>
    cell.replace(
      age,
      (_, count: string, unit: keyof typeof units) => `${Number(count) || 1}${units[unit]} ago`,
    )
  );
  return { ...column, cells, width: widest([column.title, ...cells]) };
}

function leastWidthOf({ title, width, isMinor, wraps }: Column): number {
  if (wraps) return Math.min(width, MIN_WRAPPED);
  return isMinor && SHORTENED_TITLES.test(title) ? Math.min(width, MIN_SHORTENED) : width;
}

const leastWidth = (columns: readonly Column[]): number =>
  sum(columns.map(leastWidthOf)) + GAP * (columns.length - 1);

/** The room that is left over goes to the columns that would be shortened or wrapped. */
function widthsWithGaps(columns: readonly Column[], width: number): number[] {
  let spare = Math.max(0, width - leastWidth(columns));
  const widths: number[] = [];
  for (const column of columns) {
    const extra = Math.min(spare, column.width - leastWidthOf(column));
    spare -= extra;
    widths.push(leastWidthOf(column) + extra + GAP);
  }
  return widths;
}

/** @param widths of the columns in the row, each with the gap after it */
function linesOf({ inRow, below, hidden }: Layout, widths: number[], width: number): Line[] {
  const rowOf = (texts: readonly string[]): Line => {
    const last = texts.findLastIndex(Boolean);
    return texts.slice(0, last + 1).flatMap((whole, index) => {
      const text = shortened(whole, widths[index]! - GAP);
      const gap = index === last ? "" : " ".repeat(widths[index]! - widthOf(text));
      return [{ tone: toneOfCell(inRow[index]!.title, text), text }, gap];
    });
  };
  const wrappedRowOf = (texts: readonly string[]): Line[] => {
    if (!inRow.at(-1)!.wraps) return [rowOf(texts)];
    const [first = "", ...rest] = brokenText(texts.at(-1)!, widths.at(-1)! - GAP);
    const indent = " ".repeat(sum(widths.slice(0, -1)));
    return [rowOf(texts.with(-1, first)), ...rest.map((text) => [indent + text])];
  };
  const rows = (inRow[0]?.cells ?? []).flatMap((_, row) => [
    ...wrappedRowOf(inRow.map(({ cells }) => cells[row]!)),
    ...below.flatMap((column) => linesBelow(column, row, width)),
  ]);
  const titles = hidden.map(({ title }) => title).join(", ");
  const hint = hidden.length > 0 && rows.length > 0
    ? wrapped(`(No room for ${titles}: add "| cat" to see all.)`, width, "")
    : [];
  return [rowOf(inRow.map(({ title }) => title)), ...rows, ...hint];
}

function linesBelow({ title, cells }: Column, row: number, width: number): Line[] {
  const cell = cells[row]!;
  if (cell === "") return [];
  const tone = toneOfCell(title, cell);
  return brokenText(`${title.toLowerCase()}: ${cell}`, width - 2 * INDENT.length)
    .map((text, index) => [index === 0 ? INDENT : INDENT + INDENT, { tone, text }]);
}

/** Breaks a text at spaces, and inside a word that is longer than a line. Nothing is left out. */
function brokenText(text: string, width: number): string[] {
  const line = new RegExp(`\\S.{0,${width - 1}}(?=\\s|$)|\\S{${width}}`, "gu");
  return (text.match(line) ?? []).map((part) => part.trimEnd());
}

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

const widest = (texts: readonly string[]): number =>
  texts.reduce((most, text) => Math.max(most, widthOf(text)), 0);

/** Says which columns of a table have states, and which colour a state has. */
const isStateColumn = (title: string): boolean => STATE_TITLES.test(title) || title === "REPLICAS";

function toneOfCell(title: string, text: string): Tone {
  if (title === "REPLICAS") return replicasTone(text);
  if (!isStateColumn(title)) return "idle";
  return TONES.find(([, words]) => words.test(text))?.[0] ?? "idle";
}

/** A count with a remark, such as "0/1 (1 completed)", can be in order with too few tasks. */
function replicasTone(text: string): Tone {
  const [, running, wanted] = /^(\d+)\/(\d+)(?: \(max .*)?$/.exec(text) ?? [];
  if (wanted === undefined || wanted === "0") return "idle";
  if (running === wanted) return "ok";
  return running === "0" ? "bad" : "busy";
}
