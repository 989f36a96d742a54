import { printTable } from "../figures.ts";

export interface Result {
  readonly title: string;
  /** The name of the app's size. */
  readonly size: string;
  readonly ms: number;
  readonly cpuMs: number;
  readonly peer?: { readonly tool: string; readonly ms: number };
}

/** The time that a user of the plain tool would have saved. Without such a tool, all of it. */
const gapMs = ({ ms, peer }: Result): number => ms - (peer?.ms ?? 0);

function cells({ title, size, ms, cpuMs, peer }: Result): string[] {
  const own = [title, size, ms.toFixed(0), cpuMs.toFixed(0)];
  return peer ? [...own, peer.tool, peer.ms.toFixed(0), (ms / peer.ms).toFixed(2)] : own;
}

/** One line for a result as it arrives. */
export function progressLine(result: Result): string {
  return cells(result).join("\t");
}

/** Prints the cases with a plain tool, and then the others. The worst gaps come first. */
export function printReport(results: readonly Result[]): void {
  const sorted = results.toSorted((a, b) => gapMs(b) - gapMs(a));
  const heading = ["app", "fleet, ms", "its processor time"];
  printTable([
    ["beside a plain tool", ...heading, "tool", "ms", "ratio"],
    ...sorted.filter(({ peer }) => peer).map(cells),
  ]);
  console.log();
  printTable([["without one", ...heading], ...sorted.filter(({ peer }) => !peer).map(cells)]);
}
