/** Prints tables and coloured lines. A terminal gets them fitted to its width; a pipe never does. */
import type { CliEnvironment } from "./environment.ts";
import { fittedTable } from "./render/fitted_table.ts";
import { type Line, linesText } from "./render/lines.ts";
import { type Output, plainText } from "./render/table.ts";

/** A narrower terminal wraps the rows by itself. */
const MIN_WIDTH = 80;

export const screenWidth = ({ stdout }: CliEnvironment): number =>
  Math.max(MIN_WIDTH, stdout.columns());

export function show(env: CliEnvironment, output: Output): void {
  if (typeof output === "string" || !env.stdout.isTTY) env.stdout.write(plainText(output));
  else showLines(env, fittedTable(output, screenWidth(env)));
}

export function showLines(env: CliEnvironment, lines: readonly Line[]): void {
  const { stdout } = env;
  const hasColour = stdout.isTTY && !env.variable("NO_COLOR") && env.variable("TERM") !== "dumb";
  if (hasColour && stdout.draw) stdout.draw(linesText(lines, true));
  else stdout.write(linesText(lines, false));
}
