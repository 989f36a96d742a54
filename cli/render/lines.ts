/** Lines of coloured text: their width, their wrapping, and their output. */
import { printableSentence } from "@/src/base/printable.ts";
import type { Tone } from "@/src/features/stacks/status/words.model.ts";

/** A text in the terminal's own colour, or with a tone. */
type Piece = string | { readonly tone: Tone | "strong"; readonly text: string };
export type Line = readonly Piece[];

/** The codes of the escape sequence "select graphic rendition". */
const COLOURS: Readonly<Record<Tone | "strong", number>> = {
  strong: 1,
  idle: 0,
  bad: 31,
  ok: 32,
  busy: 33,
};

const textOf = (piece: Piece): string => typeof piece === "string" ? piece : piece.text;

export const widthOf = (piece: Piece): number => [...textOf(piece)].length;

/** Leaves out the middle of a long name, because similar names differ at either end. */
export function shortened(name: string, width: number): string {
  const letters = [...name];
  if (letters.length <= width) return name;
  const tail = Math.floor((width - 1) / 2);
  return `${letters.slice(0, width - 1 - tail).join("")}…${letters.slice(-tail).join("")}`;
}

/** Breaks a text at spaces. Further lines are indented by two more than the first. */
export function wrapped(piece: Piece, width: number, indent: string): Line[] {
  const room = width - indent.length - 2;
  const words = textOf(piece).split(/\s+/).map((word) => shortened(word, room));
  const texts = [indent + words[0]];
  for (const word of words.slice(1)) {
    const longer = `${texts.at(-1)} ${word}`;
    if (widthOf(longer) <= width) texts[texts.length - 1] = longer;
    else texts.push(`${indent}  ${word}`);
  }
  return texts.map((text) => [typeof piece === "string" ? text : { ...piece, text }]);
}

/** Like {@link wrapped}. A command at the end stays on one line, so that it can be copied. */
export function wrappedAdvice(piece: Piece, width: number, indent: string): Line[] {
  const lines = wrapped(piece, width, indent);
  const [, aim, command] = /^(.*:) ((?:fleet|systemctl) [^,;:]+)$/.exec(textOf(piece)) ?? [];
  if (!aim || !command || textOf(lines.at(-1)![0]!).endsWith(command)) return lines;
  const part = (text: string): Piece => typeof piece === "string" ? text : { ...piece, text };
  return [...wrapped(part(aim), width, indent), ...wrapped(part(command), width, `${indent}  `)];
}

/** Texts can come from other nodes, so the colours are the only control sequences in the result. */
export function linesText(lines: readonly Line[], hasColour: boolean): string {
  const paint = (piece: Piece): string => {
    const text = printableSentence(textOf(piece));
    const code = hasColour && typeof piece !== "string" ? COLOURS[piece.tone] : 0;
    return code === 0 ? text : `\x1b[${code}m${text}\x1b[0m`;
  };
  return lines.map((line) => `${line.map(paint).join("")}\n`).join("");
}
